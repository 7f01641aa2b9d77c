using System;
using System.IO;
using System.Linq;
using System.Text.Json;
using NUnit.Framework;

namespace Ticketing.Tests
{
    /// <summary>Tests of the errors.</summary>
    [TestFixture]
    public sealed class ErrorTests
    {
        [Test]
        public void HoldRefusedAsksForADrain() => Assert.That(
            new HoldRefusedException().Message,
            Is.EqualTo(
                "the server does not allow long holds; start it, or every node of a cluster, with --long-holds or TICKETING_LONG_HOLDS=true. "
                + "If a single server has no state directory, drain it before you restart it, or a key can have two holders"));

        [Test]
        public void RetryableErrorsAreThoseOfTheSharedTable()
        {
            TicketingException[] errors =
            {
                new BusyException(), new ClientCapacityException(), new ClosedException(), new HoldRefusedException(),
                new IndeterminateException(), new InsufficientLeaseException(), new InvalidInputException(""), new LeaseEndedException(),
                new LockTimeoutException(), new NoLeaderException(), new NotConnectedException(""), new RejectedException(1),
                new ReleaseUnconfirmedException(), new UnauthorizedException(),
            };
            Assert.That(errors.Select(error => error.Code), Is.EquivalentTo(Enum.GetValues(typeof(ErrorCode))));

            // A cancelled call throws OperationCanceledException, which a filter on TicketingException never catches.
            var answers = errors.Select(error => (error.Code.ToString(), error.IsRetryable)).Append(("Cancelled", false));
            using JsonDocument table = JsonDocument.Parse(File.ReadAllText(Path.Combine(VectorTests.Folder(), "inputs", "errors.json")));
            Assert.That(
                answers,
                Is.EquivalentTo(table.RootElement.EnumerateArray().Select(one => (one.GetProperty("error").GetString(), one.GetProperty("retryable").GetBoolean()))));
        }
    }
}
