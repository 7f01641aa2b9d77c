package ticketing

import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.runBlocking
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Assertions.assertInstanceOf
import org.junit.jupiter.api.Assertions.assertTrue
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.Timeout
import org.junit.jupiter.api.assertThrows
import ticketing.TicketingException.LeaseEnded
import ticketing.kotlin.acquireOptions
import ticketing.kotlin.releaseSuspending
import ticketing.kotlin.withLock
import java.util.concurrent.CompletableFuture
import java.util.concurrent.atomic.AtomicInteger
import kotlin.time.Duration.Companion.seconds

/** What `withLock` and `close` do if the lock was lost. */
@Timeout(60)
class LostLockTest {
    private val key = "lost-under-with-lock"
    private val times = acquireOptions(wait = 5.seconds, lease = 30.seconds)

    @Test
    fun `a lost lock throws LeaseEnded every time, and is silent`() {
        val hold = acquireOptions(wait = 5.seconds, lease = 30.seconds, holdMax = 600.seconds)
        val count = warningCount("N") { broker ->
            for (options in listOf(times, times, hold)) {
                val error = assertThrows<LeaseEnded> { broker.withLock(key, options) { 7 } }
                assertTrue("an operator freed it or the server lost it in a restart" in error.message.orEmpty())
            }
        }
        assertEquals(0, count)
    }

    @Test
    fun `a lost lock hides neither the block's exception nor the failure of its result`() {
        val failure = ArithmeticException()
        val failed = CompletableFuture.failedFuture<Int>(failure)

        val count = warningCount("N") { broker ->
            val own = assertThrows<ArithmeticException> { broker.withLock(key, times) { throw failure } }
            assertInstanceOf(LeaseEnded::class.java, own.suppressed.single())
            assertThrows<LeaseEnded> { broker.withLock<Any>(key, times) { failed } }
        }
        assertEquals(1, count)
    }

    @Test
    fun `a release that may have freed the lock is silent`() {
        for (answers in listOf("R", "xN", "IN")) {
            assertEquals(0, warningCount(answers) { broker -> broker.withLock(key, times) {} }, answers)
        }
    }

    @Test
    fun `a block that releases the lock itself is silent`() {
        assertEquals(0, warningCount("N") { broker -> broker.withLock(key, times) { it.releaseSuspending() } })
    }

    @Test
    fun `a block that outlasts its lease throws LeaseEnded with the details, and is silent`() {
        val short = acquireOptions(wait = 5.seconds, lease = 3.seconds)
        val count = warningCount("N") { broker ->
            val error = assertThrows<LeaseEnded> { broker.withLock(key, short) { awaitCancellation() } }
            assertEquals("the lease of 3 s", error.message?.substringBefore(" ended before the work did"))
            assertEquals(0, error.suppressed.size)
        }
        assertEquals(0, count)
    }

    @Test
    fun `the block's own exception carries an overrun, but nothing if the lock was kept`() {
        val short = acquireOptions(wait = 5.seconds, lease = 3.seconds)
        warningCount("R") { broker ->
            val late = assertThrows<ArithmeticException> {
                broker.withLock(key, short) {
                    it.leaseEnd().join()
                    throw ArithmeticException()
                }
            }
            assertInstanceOf(LeaseEnded::class.java, late.suppressed.single())

            val kept = assertThrows<ArithmeticException> { broker.withLock(key, times) { throw ArithmeticException() } }
            assertEquals(0, kept.suppressed.size)
        }
    }

    @Test
    fun `closing a lost ticket twice logs once, and throws LeaseEnded despite a faulty log handler`() {
        val count = warningCount("N") { broker ->
            val ticket = broker.acquire(key, acquireOptions(wait = 5.seconds, lease = 3.seconds))
            ticket.leaseEnd().join()

            repeat(2) { assertThrows<LeaseEnded> { ticket.close() } }
        }
        assertEquals(1, count)
    }

    /** [answers] has the server's answers to the releases, of which the last one repeats. x closes the connection. */
    private fun warningCount(answers: String, program: suspend (Broker) -> Unit): Int {
        val next = AtomicInteger()
        val friendly = ScriptedServer.friendly()
        val server = ScriptedServer.single { request ->
            if (request.op != 'R' || request.withdraws(request)) {
                friendly.accept(request)
            } else {
                val answer = answers[minOf(next.getAndIncrement(), answers.lastIndex)]
                if (answer == 'x') request.peer.cut() else request.peer.reply(answer, request.requestId)
            }
        }

        return WarningLog(key).use { log ->
            server.use {
                Broker.connect(BrokerOptions.single(server.address())).use { broker -> runBlocking { program(broker) } }
            }
            log.messages.size
        }
    }
}
