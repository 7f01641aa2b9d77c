package ticketing

import kotlinx.coroutines.runBlocking
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Assertions.assertTrue
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.Timeout
import ticketing.kotlin.acquireOptions
import ticketing.kotlin.withLock
import kotlin.time.Duration.Companion.days
import kotlin.time.Duration.Companion.seconds

/** The options of a long wait in Kotlin. */
@Timeout(60)
class LongWaitTest {
    @Test
    fun `waitMax needs no wait`() {
        RoundsServer().use { server ->
            val times = acquireOptions(waitMax = 7.days, lease = 30.seconds)
            assertTrue(runBlocking { server.broker().withLock("order", times) { server.keptThePlace() } })
        }
    }

    @Test
    fun `waitMax goes with a budget and a long hold`() {
        val times = acquireOptions(waitMax = 300.seconds, lease = 30.seconds, budget = 5.seconds, holdMax = 60.seconds)
        assertTrue(times.isLongWait)
        assertEquals(300, times.waitSeconds())
        assertEquals(5, times.budget().seconds)
        assertEquals(60, times.holdSeconds())
    }
}
