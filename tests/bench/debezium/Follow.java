import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;

/** Appends each change in a local PostgreSQL to a file, after its time in milliseconds: {@code Follow PORT FILE}. */
public final class Follow {
    public static void main(String[] arguments) throws IOException {
        Writer file = Files.newBufferedWriter(Path.of(arguments[1]));
        DebeziumEngine.create(Json.class)
                .using(settings(arguments[0], arguments[1] + ".offsets"))
                .using((success, message, error) -> {
                    System.err.println("Error: " + message + ": " + error);
                    System.exit(1);
                })
                .notifying((events, committer) -> {
                    try {
                        for (var event : events) {
                            file.write(System.currentTimeMillis() + " " + event.value() + "\n");
                            committer.markProcessed(event);
                        }
                        file.flush();
                    } catch (IOException error) {
                        throw new UncheckedIOException(error);
                    }
                    committer.markBatchFinished();
                })
                .build()
                .run();
    }

    private static Properties settings(String port, String offsets) {
        Properties settings = new Properties();
        settings.setProperty("name", "bench");
        settings.setProperty("topic.prefix", "bench");
        settings.setProperty("connector.class", "io.debezium.connector.postgresql.PostgresConnector");
        settings.setProperty("plugin.name", "pgoutput");
        settings.setProperty("database.hostname", "127.0.0.1");
        settings.setProperty("database.port", port);
        settings.setProperty("database.user", "postgres");
        settings.setProperty("database.dbname", "postgres");
        settings.setProperty("offset.storage", "org.apache.kafka.connect.storage.FileOffsetBackingStore");
        settings.setProperty("offset.storage.file.filename", offsets);
        settings.setProperty("snapshot.mode", "no_data");
        settings.setProperty("tombstones.on.delete", "false");
        settings.setProperty("converter.schemas.enable", "false");
        return settings;
    }
}
