import static java.util.concurrent.TimeUnit.HOURS;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.function.Function;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RateType;
import org.redisson.api.RedissonClient;
import org.redisson.api.map.event.EntryCreatedListener;
import org.redisson.config.Config;

/** Shares Redisson's objects between clients of the three Redis URLs in the arguments. */
public class RedissonObjects {
    public static void main(String[] urls) throws Exception {
        Checks.exitOnFailure();
        var clients = Arrays.stream(urls).map(RedissonObjects::connect).toList();
        lockExcludesOthers(clients, client -> client.getLock("plain"));
        lockExcludesOthers(clients, client -> client.getFairLock("fair"));
        lockExcludesOthers(clients, client -> client.getReadWriteLock("shared").writeLock());
        cacheEntriesExpire(clients.get(0), clients.get(1));
        permitsAreShared(clients);
        messagesArrive(clients.get(1), clients.get(2));
        System.exit(0);
    }

    static RedissonClient connect(String url) {
        var config = new Config();
        config.useSingleServer().setAddress(url);
        return Redisson.create(config);
    }

    static void lockExcludesOthers(List<RedissonClient> clients, Function<RedissonClient, RLock> lockOf) {
        clients.get(0).getAtomicLong("total").set(0);
        var threads = Executors.newCachedThreadPool();
        clients.stream().map(client -> CompletableFuture.runAsync(() -> {
            var lock = lockOf.apply(client);
            var total = client.getAtomicLong("total");
            for (int round = 0; round < 20; round++) {
                lock.lock();
                total.set(total.get() + 1);
                lock.unlock();
            }
        }, threads)).toList().forEach(CompletableFuture::join);
        Checks.equal(clients.get(0).getAtomicLong("total").get(), 60L);
    }

    static void cacheEntriesExpire(RedissonClient writer, RedissonClient reader) throws Exception {
        var cache = reader.getMapCache("prices");
        var created = new CompletableFuture<Object>();
        cache.addListener((EntryCreatedListener<Object, Object>) event -> created.complete(event.getValue()));
        writer.getMapCache("prices").put("tea", 3, 1, HOURS, 1, HOURS);
        Checks.equal(created.get(60, SECONDS), 3);
        writer.getMapCache("prices").put("offer", 2, 1, SECONDS);
        Checks.until("the entry expires", () -> cache.get("offer") == null);
        Checks.equal(cache.readAllMap(), Map.of("tea", 3));
    }

    static void permitsAreShared(List<RedissonClient> clients) {
        clients.get(0).getRateLimiter("rate").trySetRate(RateType.OVERALL, 5, Duration.ofHours(1));
        clients.get(0).getSemaphore("seats").trySetPermits(5);
        for (int attempt = 0; attempt < 9; attempt++) {
            Checks.equal(clients.get(attempt % 3).getRateLimiter("rate").tryAcquire(), attempt < 5);
            Checks.equal(clients.get(attempt % 3).getSemaphore("seats").tryAcquire(), attempt < 5);
        }
    }

    @SuppressWarnings("deprecation")
    static void messagesArrive(RedissonClient sender, RedissonClient receiver) throws Exception {
        var received = new CompletableFuture<String>();
        receiver.getTopic("news").addListener(String.class, (channel, message) -> received.complete(message));
        sender.getTopic("news").publish("now");
        Checks.equal(received.get(60, SECONDS), "now");
        sender.getDelayedQueue(sender.getBlockingQueue("reminders")).offer("later", 1, SECONDS);
        Checks.equal(receiver.getBlockingQueue("reminders").poll(60, SECONDS), "later");
    }
}
