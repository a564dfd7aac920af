import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.HashMap;

/** Serves the requests of application.ts with Connector/J behind HikariCP. */
public class Pool {
  public static void main(String[] args) {
    var pools = new HashMap<String, HikariDataSource>();
    for (String line = IO.readln(); line != null; line = IO.readln()) {
      String[] request = line.split(" ");
      var pool = pools.computeIfAbsent(request[2] + request[3], _ -> newPool(request[2], request[3]));
      new Thread(() -> IO.println(request[0] + " " + serve(pool, request[0], request[1]))).start();
    }
  }

  private static HikariDataSource newPool(String port, String user) {
    var pool = new HikariDataSource();
    String tls = user.equals("tls") ? "sslMode=REQUIRED" : "sslMode=DISABLED&allowPublicKeyRetrieval=true";
    pool.setJdbcUrl("jdbc:mysql://127.0.0.1:" + port + "/" + System.getenv("DB_NAME")
        + "?useServerPrepStmts=true&cachePrepStmts=true&" + tls);
    pool.setUsername(user);
    pool.setPassword(System.getenv("DB_PASSWORD"));
    pool.setMaximumPoolSize(2);
    return pool;
  }

  private static String serve(HikariDataSource pool, String id, String action) {
    String stage = "connect";
    try (Connection connection = pool.getConnection()) {
      stage = "first";
      if (action.equals("read")) return "ok " + run(connection, "SELECT", id);
      // JDBC sends no BEGIN, so the INSERT is the transaction's first statement.
      connection.setAutoCommit(false);
      run(connection, "INSERT", id);
      stage = "later";
      Thread.sleep(50);
      run(connection, "UPDATE", id);
      stage = "commit";
      connection.commit();
      stage = "release";
      return "ok";
    } catch (Exception error) {
      return stage + " " + error.toString().replace('\n', ' ');
    }
  }

  /** Returns the number of rows in the result. */
  private static int run(Connection connection, String name, String id) throws SQLException {
    try (PreparedStatement statement = connection.prepareStatement(System.getenv(name))) {
      statement.setString(1, id);
      int rows = 0;
      if (statement.execute()) for (var result = statement.getResultSet(); result.next(); ) rows++;
      return rows;
    }
  }
}
