import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;

/**
 * Makes calls of one kind with ZooKeeper's own client, which all callers share.
 *
 * <p>Arguments: the server, create or setData, how many callers, and for how many milliseconds. Once the programs are
 * warm it writes "begins", and at the end how many calls were made.
 */
public final class Load {
  private interface Call {
    void run(int caller, long n) throws Exception;
  }

  /** Has all callers call until a time, and returns how many calls were made. */
  private static long run(int callers, long millis, Call call) throws Exception {
    AtomicLong calls = new AtomicLong();
    AtomicReference<Exception> failed = new AtomicReference<>();
    Thread[] threads = new Thread[callers];
    long end = System.nanoTime() + millis * 1_000_000;
    for (int i = 0; i < callers; i++) {
      int caller = i;
      threads[i] = new Thread(() -> {
        try {
          while (System.nanoTime() < end) {
            call.run(caller, calls.getAndIncrement());
          }
        } catch (Exception e) {
          failed.set(e);
        }
      });
      threads[i].start();
    }
    for (Thread thread : threads) {
      thread.join();
    }
    if (failed.get() != null) {
      throw failed.get();
    }
    return calls.get();
  }

  public static void main(String[] args) throws Exception {
    int callers = Integer.parseInt(args[2]);
    long millis = Long.parseLong(args[3]);
    CountDownLatch connected = new CountDownLatch(1);
    ZooKeeper client = new ZooKeeper(args[0], 30_000, event -> {
      if (event.getState() == Watcher.Event.KeeperState.SyncConnected) {
        connected.countDown();
      }
    });
    connected.await();
    byte[] data = new byte[100];
    String[] base = new String[2];
    for (int i = 0; i < base.length; i++) {
      base[i] = client.create("/load-", data, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT_SEQUENTIAL);
    }
    for (int caller = 0; caller < callers; caller++) {
      client.create(base[0] + "/caller-" + caller, data, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
    }
    for (int i = 0; i < base.length; i++) { // the first time warms up
      String in = base[i];
      Call call = args[1].equals("create")
          ? (caller, n) -> client.create(in + "/" + n, data, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT)
          : (caller, n) -> client.setData(base[0] + "/caller-" + caller, data, -1);
      if (i == 1) {
        System.out.println("begins");
      }
      long calls = run(callers, millis, call);
      if (i == 1) {
        System.out.println("calls " + calls);
      }
    }
    client.close();
  }
}
