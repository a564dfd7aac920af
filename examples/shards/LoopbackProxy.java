// Starts ShardingSphere-Proxy on 127.0.0.1. The engine's own main class listens on every address of the machine.

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import io.netty.bootstrap.ServerBootstrap;
import io.netty.channel.ChannelOption;
import io.netty.channel.nio.NioEventLoopGroup;
import io.netty.channel.socket.nio.NioServerSocketChannel;
import org.apache.shardingsphere.proxy.config.ProxyConfigurationLoader;
import org.apache.shardingsphere.proxy.frontend.netty.ServerHandlerInitializer;
import org.apache.shardingsphere.proxy.frontend.protocol.FrontDatabaseProtocolTypeFactory;
import org.apache.shardingsphere.proxy.initializer.BootstrapInitializer;
import org.slf4j.LoggerFactory;

public class LoopbackProxy {
  /** The arguments are the port and the directory with the configuration. */
  public static void main(String[] args) {
    ((Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME)).setLevel(Level.INFO);
    try {
      int port = Integer.parseInt(args[0]);
      new BootstrapInitializer().init(ProxyConfigurationLoader.load(args[1]), port);
      new ServerBootstrap()
          .group(new NioEventLoopGroup())
          .channel(NioServerSocketChannel.class)
          .childOption(ChannelOption.TCP_NODELAY, true)
          .childHandler(new ServerHandlerInitializer(FrontDatabaseProtocolTypeFactory.getDatabaseType()))
          .bind("127.0.0.1", port)
          .sync();
    } catch (Throwable failure) {
      // The engine's threads would keep a process alive that serves nobody.
      failure.printStackTrace();
      Runtime.getRuntime().halt(1);
    }
  }
}
