/** Client for the Ticketing lock server. */
@SuppressWarnings("module") // The adapters are built later.
module ticketing.client {
    requires jdk.net;

    exports ticketing;
    exports ticketing.internal to ticketing.shedlock, ticketing.spring.integration;
}
