# Three brokers and three controllers, each alone on a network with Toxiproxy: whatever one node says to another
# passes a proxy of its own (compose/links.json names them), and so does whatever a client says.
#
# By hand:  onceproof setup --images && docker compose -f compose/cluster.yaml up
#           kafka-topics.sh --bootstrap-server 127.0.0.1:19001 --list
#
# The option `z` of the mounts lets containers read them where SELinux labels files (Fedora); elsewhere it does nothing.
#
# Host ports: ${ONCEPROOF_PORTS}00 is Toxiproxy's own API, ${ONCEPROOF_PORTS}LB is lane L of broker B, and
# ${ONCEPROOF_PORTS}L5 is lane L of PostgreSQL.

name: ${ONCEPROOF_NAME:-onceproof}

# What a container may not do: write anywhere but to its data and /tmp, take the machine's memory or all of its processes.
x-confined: &confined
  user: ${ONCEPROOF_USER:-0:0}
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  read_only: true
  tmpfs: ["/tmp:exec"]  # the JVM loads its native codecs from there
  mem_limit: 1536m
  pids_limit: 1000
  labels: &labels
    io.onceproof.cluster: ${ONCEPROOF_NAME:-onceproof}
    io.onceproof.home: ${ONCEPROOF_HOME_LABEL:-}

x-node: &node
  <<: *confined
  depends_on: [toxiproxy]
  stop_grace_period: 10s

# Only the lanes lead out of Docker: no node has any business outside, and the engine would publish Toxiproxy's ports on
# the next of its networks each time that one is taken away, which is most of the time that a cluster's end takes.
x-inner: &inner
  internal: true
  labels: *labels

x-environment: &environment
  CLUSTER_ID: ${ONCEPROOF_CLUSTER_ID:-b25jZXByb29mMDAwMDAwMA}
  FEATURES: ${ONCEPROOF_FEATURES:-}

services:
  toxiproxy:
    image: ${ONCEPROOF_TOXIPROXY_IMAGE:-onceproof/toxiproxy:2.12.0}
    <<: *confined
    command: [-host, 0.0.0.0, -port, "8474", -config, /links.json]
    # While a proxy connects to its node, it accepts no other client and cannot be changed. If the node dies at that moment,
    # the kernel by default tries for two minutes, at growing intervals. With one retry it gives up after three seconds.
    sysctls: {net.ipv4.tcp_syn_retries: 1}
    volumes: ["./links.json:/links.json:ro,z"]
    ports:
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}00:8474"
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}01-${ONCEPROOF_PORTS:-190}03:9001-9003"
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}11-${ONCEPROOF_PORTS:-190}13:9011-9013"
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}21-${ONCEPROOF_PORTS:-190}23:9021-9023"
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}31-${ONCEPROOF_PORTS:-190}33:9031-9033"
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}41-${ONCEPROOF_PORTS:-190}43:9041-9043"
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}51-${ONCEPROOF_PORTS:-190}53:9051-9053"
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}61-${ONCEPROOF_PORTS:-190}63:9061-9063"
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}71-${ONCEPROOF_PORTS:-190}73:9071-9073"
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}81-${ONCEPROOF_PORTS:-190}83:9081-9083"
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}05:9005"
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}15:9015"
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}25:9025"
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}35:9035"
      - "127.0.0.1:${ONCEPROOF_PORTS:-190}45:9045"
    networks:
      lanes: {aliases: [gw-lanes]}
      apps: {aliases: [gw-apps, toxiproxy]}
      broker1: {aliases: [gw-broker1, toxiproxy]}
      broker2: {aliases: [gw-broker2, toxiproxy]}
      broker3: {aliases: [gw-broker3, toxiproxy]}
      controller1: {aliases: [gw-controller1, toxiproxy]}
      controller2: {aliases: [gw-controller2, toxiproxy]}
      controller3: {aliases: [gw-controller3, toxiproxy]}

  # Only when a scenario asks for it: Toxiproxy's links are then led through it (port 20000 + their number).
  wire:
    profiles: [wire]
    image: ${ONCEPROOF_WIRE_IMAGE:-onceproof/wire:latest}
    <<: *confined
    command: [/links.json]
    volumes: ["./links.json:/links.json:ro,z"]
    ports: ["127.0.0.1:${ONCEPROOF_PORTS:-190}04:8475"]
    networks: [lanes, broker1, broker2, broker3, controller1, controller2, controller3]

  # Only for runs that keep outputs in PostgreSQL. It refuses to run as root, so it has its own user and its own volume.
  database:
    profiles: [database]
    image: ${ONCEPROOF_DATABASE_IMAGE:-onceproof/postgresql}
    <<: *confined
    user: postgres
    entrypoint: [bash, /start.sh]
    environment: {PASSWORD: "${ONCEPROOF_DATABASE_PASSWORD:-}"}
    tmpfs: [/tmp]
    shm_size: 256m
    stop_signal: SIGINT  # PostgreSQL's fast shutdown: it does not wait for clients to leave
    volumes: ["./database/start.sh:/start.sh:ro,z", /var/lib/postgresql]
    healthcheck:
      test: [CMD-SHELL, "$$(echo /usr/lib/postgresql/*/bin)/pg_isready --host 127.0.0.1 --quiet"]
      interval: 1s
      timeout: 5s
      retries: 60
    networks: [apps]

  controller1:
    <<: *node
    image: ${ONCEPROOF_CONTROLLER1_IMAGE:-${ONCEPROOF_KAFKA_IMAGE:-onceproof/kafka:4.3.1}}
    environment: {<<: *environment, HEAP: 256m, KAFKA_NODE_ID: 101, VOTER: "toxiproxy:29201"}
    volumes: ["./kafka/controller.properties:/etc/kafka/common.properties:ro,z", "${ONCEPROOF_DATA:-./data}/controller1:/data:z"]
    networks: [controller1]

  controller2:
    <<: *node
    image: ${ONCEPROOF_CONTROLLER2_IMAGE:-${ONCEPROOF_KAFKA_IMAGE:-onceproof/kafka:4.3.1}}
    environment: {<<: *environment, HEAP: 256m, KAFKA_NODE_ID: 102, VOTER: "toxiproxy:29202"}
    volumes: ["./kafka/controller.properties:/etc/kafka/common.properties:ro,z", "${ONCEPROOF_DATA:-./data}/controller2:/data:z"]
    networks: [controller2]

  controller3:
    <<: *node
    image: ${ONCEPROOF_CONTROLLER3_IMAGE:-${ONCEPROOF_KAFKA_IMAGE:-onceproof/kafka:4.3.1}}
    environment: {<<: *environment, HEAP: 256m, KAFKA_NODE_ID: 103, VOTER: "toxiproxy:29203"}
    volumes: ["./kafka/controller.properties:/etc/kafka/common.properties:ro,z", "${ONCEPROOF_DATA:-./data}/controller3:/data:z"]
    networks: [controller3]

  broker1:
    <<: *node
    image: ${ONCEPROOF_BROKER1_IMAGE:-${ONCEPROOF_KAFKA_IMAGE:-onceproof/kafka:4.3.1}}
    environment:
      <<: *environment
      HEAP: 512m
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: "LINK://toxiproxy:29101,LANE0://127.0.0.1:${ONCEPROOF_PORTS:-190}01,LANE1://127.0.0.1:${ONCEPROOF_PORTS:-190}11,LANE2://127.0.0.1:${ONCEPROOF_PORTS:-190}21,LANE3://127.0.0.1:${ONCEPROOF_PORTS:-190}31,LANE4://127.0.0.1:${ONCEPROOF_PORTS:-190}41,LANE5://127.0.0.1:${ONCEPROOF_PORTS:-190}51,LANE6://127.0.0.1:${ONCEPROOF_PORTS:-190}61,LANE7://127.0.0.1:${ONCEPROOF_PORTS:-190}71,LANE8://127.0.0.1:${ONCEPROOF_PORTS:-190}81,APP://toxiproxy:29301,DIRECT://${ONCEPROOF_SUBNET:-10.213.0}.46:9220"
    volumes:
      - "./kafka/broker.properties:/etc/kafka/common.properties:ro,z"
      - "${ONCEPROOF_DATA:-./data}/broker1:/data:z"
      - "${ONCEPROOF_DATA:-./data}/remote:/remote:z"  # the remote store of tiered storage, which all brokers share
    networks: {broker1: {ipv4_address: "${ONCEPROOF_SUBNET:-10.213.0}.46"}}

  broker2:
    <<: *node
    image: ${ONCEPROOF_BROKER2_IMAGE:-${ONCEPROOF_KAFKA_IMAGE:-onceproof/kafka:4.3.1}}
    environment:
      <<: *environment
      HEAP: 512m
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: "LINK://toxiproxy:29102,LANE0://127.0.0.1:${ONCEPROOF_PORTS:-190}02,LANE1://127.0.0.1:${ONCEPROOF_PORTS:-190}12,LANE2://127.0.0.1:${ONCEPROOF_PORTS:-190}22,LANE3://127.0.0.1:${ONCEPROOF_PORTS:-190}32,LANE4://127.0.0.1:${ONCEPROOF_PORTS:-190}42,LANE5://127.0.0.1:${ONCEPROOF_PORTS:-190}52,LANE6://127.0.0.1:${ONCEPROOF_PORTS:-190}62,LANE7://127.0.0.1:${ONCEPROOF_PORTS:-190}72,LANE8://127.0.0.1:${ONCEPROOF_PORTS:-190}82,APP://toxiproxy:29302,DIRECT://${ONCEPROOF_SUBNET:-10.213.0}.62:9220"
    volumes:
      - "./kafka/broker.properties:/etc/kafka/common.properties:ro,z"
      - "${ONCEPROOF_DATA:-./data}/broker2:/data:z"
      - "${ONCEPROOF_DATA:-./data}/remote:/remote:z"
    networks: {broker2: {ipv4_address: "${ONCEPROOF_SUBNET:-10.213.0}.62"}}

  broker3:
    <<: *node
    image: ${ONCEPROOF_BROKER3_IMAGE:-${ONCEPROOF_KAFKA_IMAGE:-onceproof/kafka:4.3.1}}
    environment:
      <<: *environment
      HEAP: 512m
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: "LINK://toxiproxy:29103,LANE0://127.0.0.1:${ONCEPROOF_PORTS:-190}03,LANE1://127.0.0.1:${ONCEPROOF_PORTS:-190}13,LANE2://127.0.0.1:${ONCEPROOF_PORTS:-190}23,LANE3://127.0.0.1:${ONCEPROOF_PORTS:-190}33,LANE4://127.0.0.1:${ONCEPROOF_PORTS:-190}43,LANE5://127.0.0.1:${ONCEPROOF_PORTS:-190}53,LANE6://127.0.0.1:${ONCEPROOF_PORTS:-190}63,LANE7://127.0.0.1:${ONCEPROOF_PORTS:-190}73,LANE8://127.0.0.1:${ONCEPROOF_PORTS:-190}83,APP://toxiproxy:29303,DIRECT://${ONCEPROOF_SUBNET:-10.213.0}.78:9220"
    volumes:
      - "./kafka/broker.properties:/etc/kafka/common.properties:ro,z"
      - "${ONCEPROOF_DATA:-./data}/broker3:/data:z"
      - "${ONCEPROOF_DATA:-./data}/remote:/remote:z"
    networks: {broker3: {ipv4_address: "${ONCEPROOF_SUBNET:-10.213.0}.78"}}

networks:
  lanes:
    labels: *labels
    ipam: {config: [{subnet: "${ONCEPROOF_SUBNET:-10.213.0}.0/28"}]}
  apps:
    <<: *inner
    ipam: {config: [{subnet: "${ONCEPROOF_SUBNET:-10.213.0}.16/28"}]}
  broker1:
    <<: *inner
    ipam: {config: [{subnet: "${ONCEPROOF_SUBNET:-10.213.0}.32/28"}]}
  broker2:
    <<: *inner
    ipam: {config: [{subnet: "${ONCEPROOF_SUBNET:-10.213.0}.48/28"}]}
  broker3:
    <<: *inner
    ipam: {config: [{subnet: "${ONCEPROOF_SUBNET:-10.213.0}.64/28"}]}
  controller1:
    <<: *inner
    ipam: {config: [{subnet: "${ONCEPROOF_SUBNET:-10.213.0}.80/28"}]}
  controller2:
    <<: *inner
    ipam: {config: [{subnet: "${ONCEPROOF_SUBNET:-10.213.0}.96/28"}]}
  controller3:
    <<: *inner
    ipam: {config: [{subnet: "${ONCEPROOF_SUBNET:-10.213.0}.112/28"}]}
