package ticketing

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.asCoroutineDispatcher
import kotlinx.coroutines.async
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.isActive
import kotlinx.coroutines.runBlocking
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Assertions.assertFalse
import org.junit.jupiter.api.Assertions.assertThrows
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.Timeout
import org.junit.jupiter.api.parallel.Execution
import org.junit.jupiter.api.parallel.ExecutionMode
import ticketing.kotlin.acquireOptions
import ticketing.kotlin.withLock
import java.util.concurrent.Executor
import java.util.concurrent.LinkedBlockingQueue
import kotlin.time.Duration.Companion.seconds

/** Coroutines whose threads are taken, by other work or by their own. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(60)
class BusyThreadsTest {
    private val brief = acquireOptions(wait = 30.seconds, lease = 3.seconds)

    @Test
    fun `work does not begin if its dispatcher was busy for the whole lease`() {
        RealServer.withDefaults().use { server ->
            val broker = server.broker()
            val tasks = LinkedBlockingQueue<Runnable>()
            val dispatcher = Executor(tasks::add).asCoroutineDispatcher()
            val holder = broker.acquire("k", acquireOptions(wait = 30.seconds, lease = 60.seconds))
            var hasBegun = false
            val job = CoroutineScope(dispatcher).async { broker.withLock("k", brief) { hasBegun = true } }
            tasks.take().run()
            holder.close()
            val resumption = tasks.take()
            server.broker().acquire("k", brief).close()
            resumption.run()
            assertFalse(hasBegun)
            assertThrows(TicketingException.InsufficientLease::class.java) { runBlocking { job.await() } }
        }
    }

    @Test
    fun `work that occupies the broker's callback thread is cancelled when its lease ends`() {
        RealServer.withDefaults().use { server ->
            val broker = server.broker()
            val holder = broker.acquire("k", acquireOptions(wait = 30.seconds, lease = 60.seconds))
            // Like `suspend fun main`, it continues in the thread that delivers the grant.
            val job = CoroutineScope(Dispatchers.Unconfined).async {
                broker.withLock("k", brief) {
                    assertEquals("ticketing-callbacks", Thread.currentThread().name.substringBefore(" @"))
                    while (currentCoroutineContext().isActive) Thread.sleep(10)
                }
            }
            holder.close()
            assertThrows(TicketingException.LeaseEnded::class.java) { runBlocking { job.await() } }
        }
    }
}
