/*
 * The Java source of a Connector/J socket factory, which `phxsql shards config` writes beside the configuration.
 *
 * A JDBC URL with several hosts cannot be used. Connector/J then throws a ClassCastException in XAResource.isSameRM,
 * which the engine calls before each XA recovery, so a transaction that a failover interrupts would stay prepared.
 */

export const ANY_NODE_CLASS = 'PhxsqlAnyNode';
/** The connection property that lists the nodes. */
export const NODES_PROPERTY = 'phxsqlNodes';

export const ANY_NODE_SOURCE = `// Written by \`phxsql shards config\`. Compile it against Connector/J, onto the engine's class path.

import com.mysql.cj.conf.PropertySet;
import com.mysql.cj.protocol.StandardSocketFactory;
import java.io.Closeable;
import java.io.IOException;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;

/** Connects to any node of a cluster that answers. The order is random, which spreads the connections. */
public class ${ANY_NODE_CLASS} extends StandardSocketFactory {
  @Override
  public <T extends Closeable> T connect(String host, int port, PropertySet properties, int timeout)
      throws IOException {
    List<String> nodes = Arrays.asList(properties.getStringProperty("${NODES_PROPERTY}").getValue().split(","));
    Collections.shuffle(nodes);
    IOException failure = new IOException("None of these nodes accepts a connection: " + nodes);
    for (String node : nodes) {
      int colon = node.lastIndexOf(':');
      try {
        return super.connect(node.substring(0, colon), Integer.parseInt(node.substring(colon + 1)), properties, timeout);
      } catch (IOException refused) {
        failure.addSuppressed(refused);
      }
    }
    throw failure;
  }
}
`;
