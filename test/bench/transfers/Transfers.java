import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.concurrent.ThreadLocalRandom;

/** The clients of main.ts with Connector/J behind HikariCP. */
public class Transfers {
  public static void main(String[] clients) {
    for (String client : clients) {
      String[] parts = client.split("@");
      var pool = new HikariDataSource();
      pool.setJdbcUrl("jdbc:mysql://" + parts[1] + "/bank");
      pool.setUsername("app");
      pool.setPassword(System.getenv("DB_PASSWORD"));
      pool.setMaximumPoolSize(1);
      new Thread(() -> run(parts[0], pool)).start();
    }
  }

  private static void run(String name, HikariDataSource pool) {
    for (long number = 1; ; number++) {
      long began = System.currentTimeMillis();
      int from = ThreadLocalRandom.current().nextInt(500);
      int to = 500 + ThreadLocalRandom.current().nextInt(500);
      int retries = 0;
      String outcome = null;
      while (outcome == null) {
        try (Connection connection = pool.getConnection()) {
          connection.setAutoCommit(false);
          update(connection, "UPDATE accounts SET balance = balance - 1 WHERE id = ?", from);
          Thread.sleep(Long.parseLong(System.getenv("PAUSE_MS")));
          update(connection, "UPDATE accounts SET balance = balance + 1 WHERE id = ?", to);
          update(connection, "INSERT INTO transfers (name, source, target) VALUES (?, ?, ?)", name + "-" + number, from, to);
          connection.commit();
          outcome = "ok";
        } catch (SQLException | InterruptedException error) {
          if (error instanceof SQLException sql && sql.getErrorCode() == 1213) retries++;
          else outcome = error.toString().replace('\n', ' ');
        }
      }
      System.out.println(name + "-" + number + " " + began + " " + System.currentTimeMillis() + " " + retries + " " + outcome);
    }
  }

  private static void update(Connection connection, String sql, Object... values) throws SQLException {
    try (PreparedStatement statement = connection.prepareStatement(sql)) {
      for (int i = 0; i < values.length; i++) statement.setObject(i + 1, values[i]);
      statement.executeUpdate();
    }
  }
}
