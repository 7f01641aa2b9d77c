package ticketing

import kotlinx.coroutines.cancelAndJoin
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.delay
import kotlinx.coroutines.launch
import kotlinx.coroutines.test.runTest
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Assertions.assertTrue
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.Timeout
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.CsvSource
import ticketing.kotlin.acquireOptions
import ticketing.kotlin.withLock
import java.util.concurrent.CompletableFuture
import java.util.concurrent.TimeoutException
import kotlin.io.path.Path
import kotlin.io.path.readLines
import kotlin.time.Duration.Companion.milliseconds
import kotlin.time.Duration.Companion.seconds

/** Runs the README's deadline for the wait alone. Virtual time orders the grant and the deadline. */
@Timeout(60)
class DeadlineTest {
    private val times = acquireOptions(wait = 5.seconds, lease = 30.seconds)
    private var isShipped = false

    /** At 200 ms, the deadline falls between the grant and the coroutine's next step. */
    @ParameterizedTest
    @CsvSource("199, true", "200, false", "201, false")
    fun `the work runs to its end or not at all, and the lock is released`(grantMillis: Long, isInTime: Boolean) {
        val delivery = CompletableFuture<Runnable>()
        ScriptedServer.single(ScriptedServer.friendly()).use { server ->
            val options = BrokerOptions.single(server.address()).withCallbackExecutor { task ->
                if (!delivery.complete(task)) task.run()
            }
            Broker.connect(options).use { broker ->
                runTest {
                    launch {
                        val grant = delivery.get()
                        delay(grantMillis.milliseconds)
                        grant.run()
                    }
                    val failure = runCatching { runExample(broker) }.exceptionOrNull()
                    assertEquals(if (isInTime) null else TimeoutException::class.java, failure?.javaClass)
                }
            }

            // Closing has waited for the releases that had begun, and the garbage collector can't begin one any more.
            assertTrue(server.requests.any { it.op == 'R' && it.token == 1L })
            assertEquals(isInTime, isShipped)
        }
    }

    @Test
    fun `the README shows the example`() {
        val source = unindented("../kotlin/src/test/kotlin/ticketing/DeadlineTest.kt")
        val example = source.substringAfter("\n// Example:\n").substringBefore("// End.")
        assertTrue(unindented("../kotlin/README.md").contains("```kotlin\n$example```"))
    }

    private suspend fun runExample(broker: Broker) {
        // Example:
        coroutineScope {
            val deadline = launch {
                delay(200.milliseconds)
                throw TimeoutException("no lock within 200 ms")
            }
            broker.withLock("order-1234", times) { ticket ->
                deadline.cancelAndJoin()
                ship(ticket.token())
            }
        }
        // End.
    }

    private suspend fun ship(token: Long) {
        delay(1.seconds)
        isShipped = token == 1L
    }

    private fun unindented(file: String) = Path(file).readLines().joinToString("\n") { it.trimStart() }
}
