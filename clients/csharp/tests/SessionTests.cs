using System;
using System.IO;
using System.Net.Sockets;
using System.Threading.Tasks;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of a session without a server.</summary>
    [TestFixture]
    public sealed class SessionTests
    {
        [Test]
        public async Task RequestsOfSeveralCallersShareAWrite()
        {
            const int Count = 100;
            using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
            using var wire = new Wire();
            var nonce = new byte[16];
            var session = new Session(new Link(socket, wire, nonce, Identity.SingleSlot), 0, WallClock.System, new NoOwner());
            for (int count = 0; count < Count; count++)
            {
                session.Submit(new Probe(nonce));
            }

            int frameSize = new Probe(nonce).Frame(new byte[Protocol.FrameSizeMax], TimeSpan.Zero);
            Task serving = OwnThread.Run("test", session.Serve);
            Assert.That(await wire.FirstWriteSize.Task, Is.EqualTo(Count * frameSize));
            wire.End.SetResult(0);
            Assert.ThrowsAsync<EndOfStreamException>(() => serving);
            session.EndRequests();
        }

        [Test]
        public void TheAnswerToANoteProvesNoTime()
        {
            var order = new AnswerOrder();
            var confirmed = new Reply('R', 1, 0, 0);
            Request probe = new Probe(new byte[16]);
            probe.MarkSent(TimeSpan.FromSeconds(1), default, 1);
            order.Take(probe, confirmed);
            Request note = new Notes().Make(1);
            note.MarkSent(TimeSpan.FromSeconds(2), default, 2);
            order.Take(note, confirmed);
            Assert.That(order.NextDecidedAfter, Is.EqualTo(probe.SentAt));
        }

        private sealed class NoOwner : Session.IOwner
        {
            public string Address => "";

            public void Leaderless(Reply reply)
            {
            }

            public void Announced(byte slot, bool isItself)
            {
            }

            public void SilentSince(TimeSpan since)
            {
            }
        }

        private sealed class Wire : MemoryStream
        {
            internal TaskCompletionSource<int> FirstWriteSize { get; } =
                new TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously);

            internal TaskCompletionSource<int> End { get; } = new TaskCompletionSource<int>();

            public override int Read(byte[] buffer, int offset, int count) => End.Task.Result;

            public override void Write(byte[] buffer, int offset, int count) => FirstWriteSize.TrySetResult(count);
        }
    }
}
