package ticketing

import kotlinx.coroutines.runBlocking
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Assertions.assertTrue
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.assertThrows
import ticketing.kotlin.acquireOptions
import ticketing.kotlin.withLock
import kotlin.time.Duration.Companion.seconds

/** Code that takes a [LockBroker] runs with fakes. */
class FakeTest {
    private suspend fun ship(broker: LockBroker): Long {
        val times = acquireOptions(wait = 5.seconds, lease = 30.seconds)
        return broker.withLock("order", times) { ticket -> ticket.token() }
    }

    @Test
    fun `withLock releases the ticket of a fake`() {
        val ticket = FakeTicket(listOf("order"), 7)
        assertEquals(7, runBlocking { ship { _, _ -> ticket } })
        assertTrue(ticket.leaseEnd().isCancelled)
    }

    @Test
    fun `withLock reports the loss that a fake's release shows`() {
        val ticket = object : LockTicket by FakeTicket(listOf("order"), 7) {
            override fun release() = ReleaseOutcome.NOT_HELD

            override fun isLost() = true
        }
        assertThrows<TicketingException.LeaseEnded> { runBlocking { ship { _, _ -> ticket } } }
    }

    @Test
    fun `withLock throws the error of a fake`() {
        assertThrows<TicketingException.Timeout> { runBlocking { ship { _, _ -> throw TicketingException.Timeout() } } }
    }
}
