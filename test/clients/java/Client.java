import static java.nio.charset.StandardCharsets.UTF_8;

import com.mysql.cj.jdbc.JdbcConnection;
import com.zaxxer.hikari.HikariDataSource;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashMap;
import java.util.Map;
import java.util.StringJoiner;

/**
 * Answers the requests of driver.ts with Connector/J behind HikariCP. MySQL's driver uses TLS by default. With the
 * argument `mariadb` it is MariaDB's driver, without TLS. By default that one does not prepare on the server.
 */
public class Client {
  private static final Map<String, HikariDataSource> pools = new HashMap<>();
  private static Connection transaction;
  private static boolean mariadb;

  public static void main(String[] args) throws Exception {
    mariadb = args.length > 0 && args[0].equals("mariadb");
    var in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    var out = new PrintStream(System.out, true, UTF_8);
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      try {
        out.println(answer(line.split("\t", -1)));
      } catch (SQLException error) {
        out.println("error\t" + error.getErrorCode() + "\t" + error.getMessage().replace('\n', ' '));
      }
    }
  }

  private static HikariDataSource newPool(String port) {
    var pool = new HikariDataSource();
    String place = "://127.0.0.1:" + port + "/" + System.getenv("DB_NAME");
    pool.setJdbcUrl(mariadb
        ? "jdbc:mariadb" + place + "?sslMode=disable&allowPublicKeyRetrieval=true"
        : "jdbc:mysql" + place + "?useServerPrepStmts=true");
    pool.setUsername(System.getenv("DB_USER"));
    pool.setPassword(System.getenv("DB_PASSWORD"));
    pool.setMaximumPoolSize(1);
    return pool;
  }

  private static String answer(String[] request) throws SQLException {
    HikariDataSource pool = pools.computeIfAbsent(request[0], Client::newPool);
    switch (request[1]) {
      case "begin" -> {
        transaction = pool.getConnection();
        transaction.setAutoCommit(false);
      }
      case "commit", "rollback" -> {
        try (Connection connection = transaction) {
          transaction = null;
          if (request[1].equals("commit")) connection.commit();
          else connection.rollback();
        }
      }
      default -> {
        if (transaction != null) return run(transaction, request);
        try (Connection connection = pool.getConnection()) {
          return run(connection, request);
        }
      }
    }
    return "ok\t0\t0";
  }

  private static String run(Connection connection, String[] request) throws SQLException {
    if (request[1].equals("version")) return "rows\t" + connection.getMetaData().getDriverVersion().split(" ")[0];
    int keys = Statement.RETURN_GENERATED_KEYS;
    // HikariCP has to see the errors of a statement, or it keeps a broken connection. So only statements with
    // parameters go around its wrapper.
    boolean escapes = !mariadb && request[1].equals("query") && request.length > 3;
    try (PreparedStatement statement = escapes
        ? connection.unwrap(JdbcConnection.class).clientPrepareStatement(request[2], keys)
        : connection.prepareStatement(request[2], keys)) {
      for (int i = 3; i < request.length; i++) statement.setString(i - 2, request[i]);
      if (statement.execute()) return rows(statement.getResultSet());
      int affected = statement.getUpdateCount();
      ResultSet generated = statement.getGeneratedKeys();
      return "ok\t" + affected + "\t" + (generated.next() ? generated.getLong(1) : 0);
    }
  }

  private static String rows(ResultSet result) throws SQLException {
    var reply = new StringJoiner("\t").add("rows");
    while (result.next()) {
      var row = new StringJoiner("|");
      for (int i = 1; i <= result.getMetaData().getColumnCount(); i++) {
        String cell = result.getString(i);
        row.add(cell == null ? "NULL" : cell);
      }
      reply.add(row.toString());
    }
    return reply.toString();
  }
}
