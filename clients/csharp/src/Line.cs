using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;

namespace Ticketing
{
    /// <summary>
    /// The client-side queue of acquires that are waiting for a session or for their next retry. Acquires that are due are sent
    /// in the order in which they were called.
    /// </summary>
    internal sealed class Line
    {
        private readonly Func<Session?> current;
        private readonly object gate = new object();
        private readonly SortedSet<Place> places = new SortedSet<Place>();
        private readonly Alarm alarm;
        private long lastNumber;

        /// <summary>Whether any acquire is in the line, or is just being sent from it.</summary>
        private volatile bool isOccupied;

        /// <param name="current">Returns the session that acquires should use, or <c>null</c> if none is usable.</param>
        internal Line(Func<Session?> current)
        {
            this.current = current;
            alarm = new Alarm(SendDue);
        }

        /// <summary>
        /// The session over which a new acquire can be sent immediately, or <c>null</c> if it has to <see cref="Join"/> the line.
        /// </summary>
        internal Session? Bypass => isOccupied ? null : current();

        /// <summary>Returns the sequence number for a new call.</summary>
        internal long NextNumber() => Interlocked.Increment(ref lastNumber);

        /// <summary>Adds a new call behind all others.</summary>
        internal Place Join(long number, Action<Session> send)
        {
            lock (gate)
            {
                return Rejoin(number, places.Count == 0 ? Clock.Now : places.Max!.DueAt, send);
            }
        }

        /// <summary>
        /// Adds a call that is due at <paramref name="dueAt"/>. Calls that are due are sent in order of their sequence numbers,
        /// so a retry goes ahead of newer calls.
        /// </summary>
        internal Place Rejoin(long number, TimeSpan dueAt, Action<Session> send)
        {
            var place = new Place(number, dueAt, send);
            lock (gate)
            {
                places.Add(place);
                isOccupied = true;
                Wake();
            }

            return place;
        }

        /// <summary>
        /// Delays new calls by the shortest retry pause, so that calls which were just refused can rejoin the line ahead of them.
        /// </summary>
        internal void HoldBack() => Rejoin(NextNumber(), Clock.Now + Limits.RetryPauseMin, session => { });

        internal void Leave(Place place)
        {
            lock (gate)
            {
                places.Remove(place);
                isOccupied = places.Count > 0;
            }
        }

        /// <summary>Sets the alarm for the next call that is due. Call this whenever the session for acquires changes.</summary>
        internal void Wake()
        {
            lock (gate)
            {
                if (places.Count > 0 && current() != null)
                {
                    alarm.Set(places.Min!.DueAt - Clock.Now);
                }
            }
        }

        /// <summary>
        /// Sends the calls that are due. They all use the same session, because requests on different sessions could overtake
        /// each other.
        /// </summary>
        private void SendDue()
        {
            lock (gate)
            {
                Session? session = current();
                if (session is null)
                {
                    return;
                }

                TimeSpan now = Clock.Now;
                foreach (Place place in places.TakeWhile(place => place.DueAt <= now).OrderBy(place => place.Number).ToArray())
                {
                    places.Remove(place);
                    place.Send(session);
                }

                isOccupied = places.Count > 0;
                Wake();
            }
        }

        /// <summary>A waiting call.</summary>
        internal sealed class Place : IComparable<Place>
        {
            internal Place(long number, TimeSpan dueAt, Action<Session> send)
            {
                Number = number;
                DueAt = dueAt;
                Send = send;
            }

            internal long Number { get; }

            internal TimeSpan DueAt { get; }

            internal Action<Session> Send { get; }

            public int CompareTo(Place? other) => (DueAt, Number).CompareTo((other!.DueAt, other.Number));
        }
    }
}
