/** Client for the Ticketing lock server. */
module ticketing.client {
    requires jdk.net;

    exports ticketing;
    // Only for the adapters, which may be on the class path and so have no name.
    exports ticketing.internal;
}
