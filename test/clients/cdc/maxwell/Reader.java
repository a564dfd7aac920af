import com.zendesk.maxwell.Maxwell;
import com.zendesk.maxwell.MaxwellConfig;
import com.zendesk.maxwell.producer.AbstractProducer;
import com.zendesk.maxwell.row.RowMap;

/**
 * Prints each row that is inserted into shop.orders from now on, with Maxwell. It has a producer of its own, because
 * those of this version need a class that Java 15 has removed.
 */
public class Reader {
    public static void main(String[] args) throws Exception {
        var config = new MaxwellConfig(new String[] {
            "--host=127.0.0.1",
            "--port=" + System.getenv("DB_PORT"),
            "--user=" + System.getenv("DB_USER"),
            "--password=" + System.getenv("DB_PASSWORD"),
            "--jdbc_options=allowPublicKeyRetrieval=true",
            // This version does not know the name utf8mb3, so it cannot decode the rows of its own tables.
            "--filter=exclude: *.*, include: shop.orders",
        });
        config.producerFactory = maxwell -> new AbstractProducer(maxwell) {
            @Override
            public void push(RowMap row) {
                if ("orders".equals(row.getTable()) && "insert".equals(row.getRowType())) {
                    System.out.printf("{\"w\":%s,\"n\":%s}%n", row.getData("w"), row.getData("n"));
                }
                context.setPosition(row);
            }
        };
        try {
            new Maxwell(config).run();
        } catch (Throwable error) {
            error.printStackTrace();
        }
        System.exit(1);
    }
}
