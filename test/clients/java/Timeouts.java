import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.SQLTimeoutException;
import java.util.ArrayList;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;

/**
 * Lets a server-side prepared statement time out, and runs the next one at once on another server. Prints how both have
 * ended, for each round. The arguments are the port and the sslMode.
 */
public class Timeouts {
  private static final int SESSIONS = 4;
  private static final int ROUNDS = 6;

  public static void main(String[] args) throws Exception {
    String url = "jdbc:mysql://127.0.0.1:" + args[0] + "/?useServerPrepStmts=true&allowPublicKeyRetrieval=true&sslMode=" + args[1];
    var sessions = new ArrayList<Callable<Void>>();
    for (int i = 0; i < SESSIONS; i++) sessions.add(() -> rounds(url));
    try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
      for (var session : threads.invokeAll(sessions)) session.get();
    }
  }

  private static Void rounds(String url) throws SQLException {
    try (Connection connection = DriverManager.getConnection(url, System.getenv("DB_USER"), System.getenv("DB_PASSWORD"));
        PreparedStatement onMaster = sleeper(connection, "master");
        PreparedStatement onReplica = sleeper(connection, "slave")) {
      for (int round = 0; round < ROUNDS; round++) {
        String slow = outcomeOf(round % 2 == 0 ? onMaster : onReplica, 60, 1);
        String next = outcomeOf(round % 2 == 0 ? onReplica : onMaster, 0.1, 0);
        System.out.println(slow + ", " + next);
      }
    }
    return null;
  }

  /** SLEEP() alone would return 1 when it is interrupted, and no error. */
  private static PreparedStatement sleeper(Connection connection, String server) throws SQLException {
    return connection.prepareStatement("/*phxsql:" + server + "*/ SELECT 1 FROM (SELECT 1 UNION SELECT 2) t WHERE SLEEP(?)");
  }

  private static String outcomeOf(PreparedStatement statement, double seconds, int timeout) {
    try {
      statement.setDouble(1, seconds);
      statement.setQueryTimeout(timeout);
      statement.executeQuery().close();
      return "finished";
    } catch (SQLTimeoutException error) {
      return "cancelled";
    } catch (SQLException error) {
      return error.getMessage();
    }
  }
}
