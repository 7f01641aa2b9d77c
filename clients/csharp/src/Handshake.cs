using System;
using System.Buffers.Binary;
using System.IO;
using System.Security.Cryptography;
using System.Text;

namespace Ticketing
{
    /// <summary>The server refused the token.</summary>
    internal sealed class ProofRefused(byte[] token) : IOException("the server refused the token")
    {
        internal byte[] Token => token;
    }

    /// <summary>The identity that the server at an address must have.</summary>
    internal sealed class Identity
    {
        internal const byte SingleSlot = 255;
        internal const byte SingleMode = 0;
        internal const byte ClusterMode = 1;

        private Identity(int slotCount, byte[] fingerprint)
        {
            SlotCount = slotCount;
            Fingerprint = fingerprint;
        }

        /// <summary>The number of nodes in the cluster, or 0 for a single server.</summary>
        internal int SlotCount { get; }

        internal byte[] Fingerprint { get; }

        internal byte Mode => SlotCount == 0 ? SingleMode : ClusterMode;

        internal static Identity Single() => new Identity(0, SHA256.HashData("ticketing/single/v3"u8));

        internal static Identity Member(int slotCount, byte[] fingerprint) => new Identity(slotCount, fingerprint);
    }

    /// <summary>The client's side of the handshake, without any I/O. See "Connection" in the protocol's description.</summary>
    internal static class Handshake
    {
        internal const int HelloSize = 28;
        private const int NonceOffset = 12;
        private const ushort Version = 3;

        private static readonly byte[] Magic = Encoding.ASCII.GetBytes("TCKCLI3\0");
        private static readonly byte[] ProofDomain = Encoding.ASCII.GetBytes("TCK/CLIENT/AUTH3");

        internal static byte Slot(byte[] hello) => hello[NonceOffset - 1];

        internal static byte[] Nonce(byte[] hello) => hello.AsSpan(NonceOffset).ToArray();

        /// <summary>Checks the server's hello, and returns the HMAC which proves that the client knows the token.</summary>
        internal static byte[] Prove(byte[] hello, Identity expected, byte[] token)
        {
            if (hello.Length != HelloSize || !hello.AsSpan(0, Magic.Length).SequenceEqual(Magic))
            {
                throw new ProtocolFault(
                    "handshake: not a Ticketing server (wrong magic); check the address, and that both sides use TLS or neither");
            }

            ushort version = BinaryPrimitives.ReadUInt16BigEndian(hello.AsSpan(8));
            if (version != Version)
            {
                throw new ProtocolFault(
                    $"handshake: server speaks another wire version ({version}, expected {Version}); "
                    + "use a client and a server of the same protocol version");
            }

            if (hello[10] != expected.Mode)
            {
                throw new ProtocolFault(hello[10] switch
                {
                    Identity.SingleMode => "this is a single server; use its address alone, without a fingerprint",
                    Identity.ClusterMode => "this is a node of a cluster; use the cluster's URL, with all its nodes and its fingerprint",
                    byte mode => $"handshake: unknown mode {mode}; use a client and a server of the same protocol version",
                });
            }

            byte slot = Slot(hello);
            if (expected.SlotCount == 0 ? slot != Identity.SingleSlot : slot >= expected.SlotCount)
            {
                throw new ProtocolFault(
                    $"handshake: the server has slot {slot}, which is outside the cluster; "
                    + "use one address for a single server, or those of all nodes of a cluster with its fingerprint");
            }

            byte[] message = [.. ProofDomain, 0, (byte)Version, expected.Mode, .. expected.Fingerprint, slot, .. Nonce(hello)];
            return HMACSHA256.HashData(token, message);
        }

        /// <summary>Throws unless the server has accepted the proof of this token.</summary>
        internal static void CheckVerdict(byte verdict, byte[] token)
        {
            if (verdict == 0)
            {
                throw new ProofRefused(token);
            }

            if (verdict != 1)
            {
                throw new ProtocolFault(
                    $"handshake: unknown result {verdict}; use a client and a server of the same protocol version");
            }
        }
    }
}
