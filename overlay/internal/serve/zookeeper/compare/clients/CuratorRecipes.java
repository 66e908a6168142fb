import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;

/**
 * Clients of Curator compete for one lock and for leadership until standard input ends.
 *
 * <p>Each client has a session of its own, and all are in this process, so that it notices when a lock is held
 * twice, when two lead, and when a session is lost. Arguments: the servers, and how many clients. It writes
 * "ready" once every client has had the lock, then a line for each fault, and what was done at the end.
 */
public final class CuratorRecipes {
  private static final int SESSION_MILLIS = 40_000;

  private static final List<String> faults = Collections.synchronizedList(new ArrayList<>());
  private static final AtomicReference<String> holder = new AtomicReference<>();
  private static final AtomicReference<String> leader = new AtomicReference<>();
  private static final AtomicInteger locked = new AtomicInteger();
  private static final AtomicInteger led = new AtomicInteger();
  private static volatile boolean ending;

  private static void fault(String what) {
    faults.add(what);
    System.out.println("fault: " + what);
  }

  /** Notes that a client has something that only one may have. */
  private static void take(AtomicReference<String> what, String name, String client) {
    String other = what.getAndSet(client);
    if (other != null) {
      fault(name + " is with " + client + " and " + other);
    }
  }

  private static void give(AtomicReference<String> what, String name, String client) {
    if (!what.compareAndSet(client, null)) {
      fault(name + " was taken from " + client);
    }
  }

  private static void lock(CuratorFramework curator, String client, Runnable first) throws Exception {
    InterProcessMutex mutex = new InterProcessMutex(curator, "/curator/lock");
    while (!ending) {
      if (!mutex.acquire(2, TimeUnit.MINUTES)) {
        fault(client + " waited two minutes for the lock");
        return;
      }
      take(holder, "the lock", client);
      Thread.sleep(2);
      give(holder, "the lock", client);
      mutex.release();
      locked.incrementAndGet();
      first.run();
    }
  }

  private static void lead(CuratorFramework curator, String client) throws Exception {
    while (!ending) {
      LeaderLatch latch = new LeaderLatch(curator, "/curator/leader", client);
      AtomicBoolean leads = new AtomicBoolean();
      Runnable end = () -> {
        if (leads.getAndSet(false)) {
          give(leader, "leadership", client);
        }
      };
      latch.addListener(new LeaderLatchListener() {
        @Override
        public void isLeader() {
          take(leader, "leadership", client);
          leads.set(true);
        }

        @Override
        public void notLeader() { // also while the connection is gone, before the session is
          end.run();
        }
      });
      latch.start();
      while (!latch.await(1, TimeUnit.SECONDS) && !ending) {}
      Thread.sleep(20);
      if (latch.hasLeadership()) {
        led.incrementAndGet();
      }
      // The latch gives way to the next one before it tells its listeners.
      end.run();
      latch.close();
    }
  }

  private interface Work {
    void run() throws Exception;
  }

  private static Thread start(String client, Work work) {
    Thread thread = new Thread(() -> {
      try {
        work.run();
      } catch (Exception e) {
        fault(client + ": " + e);
      }
    });
    thread.start();
    return thread;
  }

  public static void main(String[] args) throws Exception {
    int clients = Integer.parseInt(args[1]);
    AtomicInteger waited = new AtomicInteger(clients);
    List<Thread> threads = new ArrayList<>();
    List<CuratorFramework> all = new ArrayList<>();
    for (int i = 0; i < clients; i++) {
      String client = "client " + i;
      CuratorFramework curator = CuratorFrameworkFactory.newClient(args[0], SESSION_MILLIS, 15_000, new RetryForever(100));
      curator.getConnectionStateListenable().addListener((c, state) -> {
        if (state == ConnectionState.LOST) {
          fault(client + " has lost its session");
        }
      });
      curator.start();
      all.add(curator);
      AtomicBoolean first = new AtomicBoolean(true);
      threads.add(start(client, () -> lock(curator, client, () -> {
        if (first.getAndSet(false) && waited.decrementAndGet() == 0) {
          System.out.println("ready");
        }
      })));
      threads.add(start(client, () -> lead(curator, client)));
    }
    while (System.in.read() >= 0) {}
    ending = true;
    for (Thread thread : threads) {
      thread.join();
    }
    for (CuratorFramework curator : all) {
      curator.close();
    }
    System.out.printf("locked %d times, led %d times, %d faults%n", locked.get(), led.get(), faults.size());
    System.exit(faults.isEmpty() ? 0 : 1);
  }
}
