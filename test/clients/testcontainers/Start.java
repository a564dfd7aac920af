// Starts the image with testcontainers' MySQL module, and prints the result of a query.
import org.testcontainers.mysql.MySQLContainer;
import org.testcontainers.utility.DockerImageName;

public class Start {
  public static void main(String[] args) throws Exception {
    try (var mysql = new MySQLContainer(DockerImageName.parse(args[0]).asCompatibleSubstituteFor("mysql"))) {
      mysql.withStartupAttempts(1).withLogConsumer(frame -> System.err.print(frame.getUtf8String())).start();
      var rows = mysql.createConnection("").createStatement().executeQuery("SELECT 6 * 7");
      rows.next();
      System.out.println(rows.getInt(1));
    }
  }
}
