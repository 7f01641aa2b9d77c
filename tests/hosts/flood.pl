# Floods the emulated machine's own server with connections that have no token: flood.pl PORT COUNT at-once|after-reply <HELLO
# Each connection sends a TLS hello, and then far more than a handshake needs. It's in Perl because that machine has no Node.js.
use strict;
use warnings;
use IO::Socket::INET;
use Socket qw(MSG_DONTWAIT MSG_NOSIGNAL);

use constant EXCESS_SIZE_BYTES => 128 * 1024;
# With "after-reply", this many connections send their excess together, so that they queue for a handshake thread.
# A much larger batch would reach the handshake's time limit, because the emulator signs slowly.
use constant BATCH_CONNECTION_COUNT => 200;
use constant PATIENCE_SECONDS => 300;

my ($port, $count, $kind) = @ARGV;
my $hello = do { local $/; <STDIN> };
my $excess = "\0" x EXCESS_SIZE_BYTES;
# Keeps all connections open until the program ends.
my @connections;

# Sends as much as the kernel accepts. An error is expected, because the server may have closed the connection.
sub offer {
    my ($connection, $bytes) = @_;
    send $connection, $bytes, MSG_DONTWAIT | MSG_NOSIGNAL;
}

sub connect_with {
    my ($bytes) = @_;
    my $connection = IO::Socket::INET->new("127.0.0.1:$port") or die "failed after ${\ scalar @connections} connections: $@\n";
    push @connections, $connection;
    offer($connection, $bytes);
    return $connection;
}

# Waits for the server, and returns whether it has replied with a handshake record.
sub is_answered {
    my ($connection) = @_;
    my $reply;
    return sysread($connection, $reply, 1) && $reply eq "\x16";
}

alarm PATIENCE_SECONDS;
is_answered(connect_with($hello)) or die "the server does not answer the TLS hello\n";

while (@connections <= $count) {
    if ($kind eq "at-once") {
        connect_with($hello . $excess);
    } else {
        my @batch = map { connect_with($hello) } 1 .. BATCH_CONNECTION_COUNT;
        offer($_, $excess) for grep { is_answered($_) } @batch;
    }
}
