import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;

/**
 * Makes Connect's REST API ask for the password in REST_PASSWORD. Whoever can use that API can run code in the worker.
 */
final class RestLogin {
    private static final String USER = "operator:" + System.getenv("REST_PASSWORD").strip();
    static final String AUTHORIZATION = "Basic " + Base64.getEncoder().encodeToString(USER.getBytes(StandardCharsets.UTF_8));

    /** Writes what Kafka's BasicAuthSecurityRestExtension reads, beside the worker's configuration. */
    static void require(Path configuration) throws IOException {
        Path users = Files.writeString(configuration.resolveSibling("rest-users.properties"), USER);
        String login = "KafkaConnect { org.apache.kafka.connect.rest.basic.auth.extension.PropertyFileLoginModule"
            + " required file=\"${rest.users}\"; };";
        System.setProperty("rest.users", users.toString());
        System.setProperty("java.security.auth.login.config",
            Files.writeString(configuration.resolveSibling("rest-login.conf"), login).toString());
    }
}
