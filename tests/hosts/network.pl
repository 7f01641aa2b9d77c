# Runs on the emulated machine, which has no `ip` command: network.pl ADDRESS brings the network card up with that address.
use strict;
use warnings;
use Socket;

use constant { SIOCSIFFLAGS => 0x8914, SIOCSIFADDR => 0x8916, IFF_UP => 1 };

socket(my $socket, AF_INET, SOCK_DGRAM, 0) or die "socket: $!";
my $address = pack("Z16 a24", "eth0", pack_sockaddr_in(0, inet_aton($ARGV[0])));
ioctl($socket, SIOCSIFADDR, $address) or die "eth0 takes no address: $!";

my $flags = pack("Z16 S x22", "eth0", IFF_UP);
ioctl($socket, SIOCSIFFLAGS, $flags) or die "eth0 does not come up: $!";
