import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;
import java.util.Properties;

/** Prints Debezium's change events for shop.orders: a snapshot, and then the changes. It sets only what CDC.md does. */
public class Reader {
    public static void main(String[] args) {
        var settings = new Properties();
        settings.setProperty("name", "shop");
        settings.setProperty("connector.class", "io.debezium.connector.mysql.MySqlConnector");
        settings.setProperty("database.hostname", "127.0.0.1");
        settings.setProperty("database.port", System.getenv("DB_PORT"));
        settings.setProperty("database.user", System.getenv("DB_USER"));
        settings.setProperty("database.password", System.getenv("DB_PASSWORD"));
        settings.setProperty("database.server.id", "103");
        settings.setProperty("topic.prefix", "shop");
        settings.setProperty("table.include.list", "shop.orders");
        settings.setProperty("heartbeat.interval.ms", "10000");
        settings.setProperty("offset.storage.file.filename", "offsets.dat");
        settings.setProperty("schema.history.internal", "io.debezium.storage.file.history.FileSchemaHistory");
        settings.setProperty("schema.history.internal.file.filename", "schema-history.dat");
        DebeziumEngine.create(Json.class)
                .using(settings)
                .notifying(event -> System.out.println(event.value()))
                .build()
                .run();
        System.exit(1);
    }
}
