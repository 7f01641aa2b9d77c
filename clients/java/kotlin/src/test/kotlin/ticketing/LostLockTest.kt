package ticketing

import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.runBlocking
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Assertions.assertThrows
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.Timeout
import ticketing.kotlin.acquireOptions
import ticketing.kotlin.releaseSuspending
import ticketing.kotlin.withLock
import java.util.concurrent.atomic.AtomicInteger
import kotlin.time.Duration.Companion.seconds

/** The warning about a lock that was lost under `withLock`. */
@Timeout(60)
class LostLockTest {
    private val key = "lost-under-with-lock"
    private val times = acquireOptions(wait = 5.seconds, lease = 30.seconds)

    @Test
    fun `a lost lock warns once, and the block returns its result`() {
        val count = warningCount("N") { broker -> repeat(2) { assertEquals(7, broker.withLock(key, times) { 7 }) } }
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
            val error = assertThrows(TicketingException.LeaseEnded::class.java) {
                runBlocking { broker.withLock(key, short) { awaitCancellation() } }
            }
            assertEquals("the lease of 3 s", error.message?.substringBefore(" ended before the work did"))
        }
        assertEquals(0, count)
    }

    /** [answers] has the server's answers to the releases, of which the last one repeats. x closes the connection. */
    private fun warningCount(answers: String, program: suspend (Broker) -> Unit): Int {
        val next = AtomicInteger()
        val friendly = ScriptedServer.friendly()
        val server = ScriptedServer.single { request ->
            if (request.op == 'A' || request.withdraws(request)) {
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
