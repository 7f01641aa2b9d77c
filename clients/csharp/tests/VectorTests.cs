using System;
using System.Buffers.Binary;
using System.IO;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>The golden vectors that the conformance scenarios can't replay.</summary>
    [TestFixture]
    public sealed class VectorTests
    {
        [Test]
        public void AHelloOfAClusterWithOneVoterIsAccepted()
        {
            foreach (JsonElement vector in Cases("hello", HasOneVoter))
            {
                Assert.That(Handshake.Prove(Bytes(vector, "hex"), Identity.Member(1, new byte[32]), []), Has.Length.EqualTo(32));
            }
        }

        [Test]
        public void TheProofForAClusterWithOneVoter()
        {
            foreach (JsonElement vector in Cases("proof", HasOneVoter))
            {
                JsonElement fields = vector.GetProperty("fields");
                byte[] hello = [.. "TCKCLI3\0"u8, 0, 3, Identity.ClusterMode, 0, .. Bytes(fields, "nonce_hex")];
                byte[] proof = Handshake.Prove(hello, Identity.Member(1, Bytes(fields, "fingerprint_hex")), Bytes(fields, "token_hex"));
                Assert.That(proof, Is.EqualTo(Bytes(vector, "hex")), Text(vector, "id"));
            }
        }

        [Test]
        public void ASlotOutsideAClusterWithOneVoterIsRefused()
        {
            foreach (JsonElement vector in Cases("invalid-value-reply", HasOneVoter))
            {
                Assert.Throws<ProtocolFault>(() => Protocol.Decode(Bytes(vector, "hex"), 1, out _), Text(vector, "id"));
            }
        }

        [Test]
        public void AnUnknownVerdictIsRefused()
        {
            foreach (JsonElement vector in Cases("invalid-proof", one => Text(one, "direction") == "result"))
            {
                Assert.That(() => Handshake.CheckVerdict(Bytes(vector, "hex")[0], token: []), Throws.InstanceOf<IOException>());
            }
        }

        [Test]
        public void TheKeysOfInvalidReleasesAreRefused()
        {
            static bool HasBadKey(JsonElement one) => Text(one.GetProperty("fields"), "op") == "R" && Text(one, "code") == "1";

            // A string cannot contain invalid UTF-8.
            var keys = Cases("invalid-value-request", HasBadKey).Select(one => Bytes(one.GetProperty("fields"), "key_hex"));
            foreach (byte[] key in keys.Where(key => Utf8.IsValid(key)))
            {
                Assert.Throws<InvalidInputException>(() => Keys.Checked(Encoding.UTF8.GetString(key)));
            }
        }

        /// <summary>The scenarios replace the vectors' request IDs, because a large ID takes 2^32 requests.</summary>
        [Test]
        public void ARequestIdHas64Bits()
        {
            const ulong Id = 0xf1f2_f3f4_f5f6_f7f8;
            byte[] id = Convert.FromHexString("f1f2f3f4f5f6f7f8");
            var frame = new byte[Protocol.FrameSizeMax];
            Protocol.Acquire(frame, Id, 1, 30, [[(byte)'k']]);
            Assert.That(frame[3..11], Is.EqualTo(id));

            Protocol.Decode([(byte)'T', 0, 8, .. id], 0, out Reply reply);
            Assert.That(reply.RequestId, Is.EqualTo(Id));
        }

        [Test]
        public void AReplyWithHalfOfItsRequestsIdAnswersNoRequest()
        {
            JsonElement vector = Cases("invalid-correlation", one => Text(one, "id") == "invalid-correlation-004").Single();
            byte[] request = Convert.FromHexString(vector.GetProperty("requests_hex")[0].GetString()!);
            Assert.That(Protocol.Decode(Bytes(vector, "hex"), 0, out Reply reply), Is.Positive);
            Assert.That(reply.RequestId, Is.Not.EqualTo(BinaryPrimitives.ReadUInt64BigEndian(request.AsSpan(3))));
        }

        /// <summary>Returns the repository's folder of vectors.</summary>
        internal static string Folder()
        {
            string? folder = AppContext.BaseDirectory;
            while (folder != null && !Directory.Exists(Path.Combine(folder, "vectors")))
            {
                folder = Path.GetDirectoryName(folder);
            }

            return Path.Combine(folder ?? throw new DirectoryNotFoundException("vectors"), "vectors");
        }

        private static JsonElement[] Cases(string topic, Func<JsonElement, bool> isWanted)
        {
            using JsonDocument file = JsonDocument.Parse(File.ReadAllText(Path.Combine(Folder(), topic + ".json")));
            JsonElement[] cases = file.RootElement.GetProperty("cases").Clone().EnumerateArray().Where(isWanted).ToArray();
            Assert.That(cases, Is.Not.Empty);
            return cases;
        }

        private static bool HasOneVoter(JsonElement vector) => vector.GetProperty("voter_count").GetInt32() == 1;

        private static string Text(JsonElement element, string name) => element.GetProperty(name).GetString()!;

        private static byte[] Bytes(JsonElement element, string name) => Convert.FromHexString(Text(element, name));
    }
}
