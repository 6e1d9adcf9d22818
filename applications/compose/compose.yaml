# A shop's billing service, as a team runs it on a laptop. Nothing in here is for onceproof.
# MIRROR is the prefix of a registry that mirrors the images, if you have one.

services:
  billing:
    build:
      context: .
      args: {MIRROR: "${MIRROR:-}"}
    ports: ["8080:8080"]
    environment:
      SPRING_KAFKA_BOOTSTRAP_SERVERS: kafka:29092
      SPRING_DATASOURCE_URL: jdbc:postgresql://postgres:5432/shop
      SPRING_DATASOURCE_USERNAME: shop
      SPRING_DATASOURCE_PASSWORD: &password ${SHOP_PASSWORD:-only-on-a-laptop}
      SPRING_DATA_REDIS_HOST: redis
      BILLING_MARK_SEEN: ${BILLING_MARK_SEEN:-after-commit}
    depends_on:
      migrations: {condition: service_completed_successfully}
      redis: {condition: service_healthy}
      topics: {condition: service_completed_successfully}
    restart: unless-stopped

  postgres:
    image: ${MIRROR:-}postgres:17
    environment: {POSTGRES_DB: shop, POSTGRES_USER: shop, POSTGRES_PASSWORD: *password}
    ports: ["5432:5432"]
    volumes: [shop-data:/var/lib/postgresql/data]
    healthcheck: {test: pg_isready --host 127.0.0.1 --username shop, interval: 2s}

  migrations:
    image: ${MIRROR:-}flyway/flyway:11
    command: migrate
    environment: {FLYWAY_URL: "jdbc:postgresql://postgres:5432/shop", FLYWAY_USER: shop, FLYWAY_PASSWORD: *password}
    volumes: [./migrations:/flyway/sql]
    depends_on:
      postgres: {condition: service_healthy}

  redis:
    image: ${MIRROR:-}redis:7
    healthcheck: {test: redis-cli ping, interval: 2s}

  kafka:
    image: ${MIRROR:-}apache/kafka:4.1.0
    ports: ["9092:9092"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: INSIDE://:29092,OUTSIDE://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka:29092,OUTSIDE://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1

  topics:
    image: ${MIRROR:-}apache/kafka:4.1.0
    command: /opt/kafka/bin/kafka-topics.sh --bootstrap-server kafka:29092 --create --if-not-exists --topic orders
    depends_on: [kafka]

  ui:
    image: ${MIRROR:-}provectuslabs/kafka-ui:v0.7.2
    ports: ["8090:8080"]
    environment: {KAFKA_CLUSTERS_0_NAME: shop, KAFKA_CLUSTERS_0_BOOTSTRAPSERVERS: "kafka:29092"}

volumes:
  shop-data:
