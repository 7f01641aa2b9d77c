package ticketing

import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.job
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Assertions.assertInstanceOf
import org.junit.jupiter.api.Assertions.assertTrue
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.Timeout
import ticketing.kotlin.acquireOptions
import ticketing.kotlin.withLock
import kotlin.io.path.Path
import kotlin.io.path.readLines
import kotlin.time.Duration.Companion.seconds

/** Runs the example that the README and the KDoc give for coroutines inside `withLock`. */
@Timeout(60)
class ScopeTest {
    private val times = acquireOptions(wait = 5.seconds, lease = 3.seconds)
    private val stopped = mutableListOf<String>()

    @Test
    fun `the end of the lease cancels the coroutines of the example`() {
        ScriptedServer.single(ScriptedServer.friendly()).use { server ->
            Broker.connect(BrokerOptions.single(server.address())).use(::runExample)
        }
    }

    @Test
    fun `the README and the KDoc show the example`() {
        val source = unindented("../kotlin/src/test/kotlin/ticketing/ScopeTest.kt")
        val example = source.substringAfter("\n// Example:\n").substringBefore("// End.")

        for (page in listOf("../kotlin/README.md", "../kotlin/src/main/kotlin/ticketing/kotlin/Coroutines.kt")) {
            assertTrue(unindented(page).contains("```kotlin\n$example```"), page)
        }
    }

    private fun runExample(broker: Broker) = runBlocking {
        val result = runCatching {
            // Example:
            broker.withLock("order-1234", times) { ticket ->
                coroutineScope {
                    launch { ship(ticket.token()) }
                    launch { bill(ticket.token()) }
                }
            }
            // End.
        }

        assertInstanceOf(TicketingException.LeaseEnded::class.java, result.exceptionOrNull())
        assertEquals(listOf("bill 1", "ship 1"), stopped.sorted())
        assertEquals(0, coroutineContext.job.children.count())
    }

    private suspend fun ship(token: Long) = workUntilCancelled("ship $token")

    private suspend fun bill(token: Long) = workUntilCancelled("bill $token")

    private suspend fun workUntilCancelled(name: String) {
        try {
            awaitCancellation()
        } finally {
            stopped += name
        }
    }

    private fun unindented(file: String) = Path(file).readLines().joinToString("\n") { it.trimStart(' ', '*') }
}
