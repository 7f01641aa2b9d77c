package ticketing.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.integration.leader.Context;
import org.springframework.integration.leader.DefaultCandidate;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;
import org.springframework.integration.support.locks.ExpirableLockRegistry;
import ticketing.RealServer;

/** The project file runs it with Spring Integration 6 in the place of 7. */
@Timeout(60)
class Version6Test {
    @Test
    void aLeaderIsElectedAndRevokedWhenItLosesItsHold() throws Exception {
        assertEquals('6', LockRegistryLeaderInitiator.class.getPackage().getImplementationVersion().charAt(0));
        try (RealServer server = RealServer.withLongHolds()) {
            var locks = new TicketingLockRegistry6(server.broker(), "app:", Duration.ofSeconds(3), Duration.ofHours(1));
            CompletableFuture<Long> granted = new CompletableFuture<>();
            CompletableFuture<Void> revoked = new CompletableFuture<>();
            var election = new LockRegistryLeaderInitiator(locks, new DefaultCandidate("a", "boss") {
                @Override
                public void onGranted(Context context) {
                    locks.renewLock("boss");
                    granted.complete(locks.token("boss"));
                }

                @Override
                public void onRevoked(Context context) {
                    revoked.complete(null);
                }
            });
            election.start();
            long token = granted.get();
            ExpirableLockRegistry.class.cast(locks).expireUnusedOlderThan(0);
            assertEquals("TicketingLock[key=app:boss]", locks.obtain("boss").toString());
            assertFalse(locks.obtain("boss").tryLock());
            assertThrows(IllegalStateException.class, () -> locks.renewLock("boss"));
            server.release("app:boss", token);
            revoked.get();
            election.stop();
            assertTrue(locks.obtain("boss").tryLock(30, TimeUnit.SECONDS));
            locks.obtain("boss").unlock();
        }
    }
}
