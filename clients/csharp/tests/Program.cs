using System;
using System.Collections.Generic;
using NUnit.Framework.Api;
using NUnit.Framework.Interfaces;
using NUnit.Framework.Internal;

namespace Ticketing.Tests
{
    /// <summary>
    /// Runs all tests of this assembly. With <c>--public-api</c>, it prints the public API instead. With
    /// <c>--blocked-pool URL</c> it is the <see cref="BlockedPoolProgram"/>, and with <c>--late-grant URL</c> the <see cref="LateGrantProgram"/>.
    /// </summary>
    internal static class Program
    {
        private static int Main(string[] arguments)
        {
            if (Array.IndexOf(arguments, "--public-api") >= 0)
            {
                Console.WriteLine(string.Join('\n', PublicApi.Entries()));
                return 0;
            }

            if (arguments.Length == 2 && arguments[0] == "--blocked-pool")
            {
                BlockedPoolProgram.Run(arguments[1]);
                return 0;
            }

            if (arguments.Length == 2 && arguments[0] == "--late-grant")
            {
                LateGrantProgram.Run(arguments[1]);
                return 0;
            }

            var runner = new NUnitTestAssemblyRunner(new DefaultTestAssemblyBuilder());
            // Tests that run side by side mostly wait.
            runner.Load(typeof(Program).Assembly, new Dictionary<string, object> { ["NumberOfTestWorkers"] = 8 });
            ITestResult result = runner.Run(TestListener.NULL, TestFilter.Empty);
            Report(result);
            Console.WriteLine($"{result.PassCount} passed, {result.FailCount} failed, {result.SkipCount} skipped");
            return result.FailCount + result.SkipCount + result.InconclusiveCount == 0 && result.PassCount > 0 ? 0 : 1;
        }

        private static void Report(ITestResult result)
        {
            foreach (ITestResult child in result.Children)
            {
                Report(child);
            }

            if (!result.HasChildren && result.ResultState.Status != TestStatus.Passed)
            {
                Console.WriteLine($"FAILED {result.FullName}\n{result.Message}\n{result.StackTrace}");
            }
        }
    }
}
