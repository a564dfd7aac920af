import com.alibaba.otter.canal.common.AbstractCanalLifeCycle;
import com.alibaba.otter.canal.parse.inbound.mysql.MysqlEventParser;
import com.alibaba.otter.canal.parse.index.MemoryLogPositionManager;
import com.alibaba.otter.canal.parse.support.AuthenticationInfo;
import com.alibaba.otter.canal.protocol.CanalEntry;
import com.alibaba.otter.canal.sink.CanalEventSink;
import java.net.InetSocketAddress;
import java.util.List;

/** Prints each row that is inserted into shop.orders from now on, with the parser that a canal server runs. */
public class Reader extends AbstractCanalLifeCycle implements CanalEventSink<List<CanalEntry.Entry>> {
    public static void main(String[] args) throws InterruptedException {
        var address = new InetSocketAddress("127.0.0.1", Integer.parseInt(System.getenv("DB_PORT")));
        var positions = new MemoryLogPositionManager();
        positions.start();
        var parser = new MysqlEventParser();
        parser.setDestination("shop");
        parser.setSlaveId(104);
        parser.setMasterInfo(new AuthenticationInfo(address, System.getenv("DB_USER"), System.getenv("DB_PASSWORD")));
        parser.setLogPositionManager(positions);
        parser.setEventSink(new Reader());
        parser.start();
        Thread.currentThread().join();
    }

    @Override
    public boolean sink(List<CanalEntry.Entry> entries, InetSocketAddress source, String destination) {
        for (var entry : entries) {
            if (entry.getEntryType() != CanalEntry.EntryType.ROWDATA) continue;
            if (!entry.getHeader().getTableName().equals("orders")) continue;
            try {
                for (var row : CanalEntry.RowChange.parseFrom(entry.getStoreValue()).getRowDatasList()) {
                    var w = row.getAfterColumns(0);
                    var n = row.getAfterColumns(1);
                    System.out.printf("{\"%s\":%s,\"%s\":%s}%n", w.getName(), w.getValue(), n.getName(), n.getValue());
                }
            } catch (java.io.IOException error) {
                throw new IllegalStateException(error);
            }
        }
        return true;
    }

    @Override
    public void interrupt() {}
}
