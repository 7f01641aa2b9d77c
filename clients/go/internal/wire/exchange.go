package wire

import "slices"

// nameID is the id of the request that sends the client's name.
const nameID = 1

// Exchange numbers the requests of one session and matches replies to them. T is the type of the value that the
// caller attaches to each request, called its owner. An Exchange is not safe for concurrent use.
type Exchange[T any] struct {
	voters           int
	lastID           uint64
	outstanding      map[uint64]entry[T]
	partial          []byte // The incomplete frame at the end of the received bytes.
	isNameUnanswered bool
}

type entry[T any] struct {
	kind  Kind
	owner T
}

// NewExchange returns an exchange for a new session. voters is the number of nodes in the cluster, or 0 for a
// single server.
func NewExchange[T any](voters int) *Exchange[T] {
	return &Exchange[T]{voters: voters, outstanding: make(map[uint64]entry[T])}
}

// Send appends the request's frame to dst, and returns the extended slice and the request's id. It remembers
// owner, which Receive passes back with the reply.
func (x *Exchange[T]) Send(dst []byte, request *Request, owner T) ([]byte, uint64) {
	x.lastID++
	x.outstanding[x.lastID] = entry[T]{request.Kind, owner}
	return request.Append(dst, x.lastID), x.lastID
}

// SendName returns the frame with the client's name, which must be the first request. Nothing waits for
// its answer, so it does not count as outstanding. Protocol, "Name the client".
func (x *Exchange[T]) SendName(name string) []byte {
	x.lastID = nameID
	x.isNameUnanswered = true
	request := Request{Kind: Release, Token: 1, Keys: []string{"\n" + name}}
	return request.Append(nil, nameID)
}

// NextID returns the id that the next request will get.
func (x *Exchange[T]) NextID() uint64 { return x.lastID + 1 }

// Each calls visit for the owner of each request without an answer.
func (x *Exchange[T]) Each(visit func(T)) {
	for _, entry := range x.outstanding {
		visit(entry.owner)
	}
}

// Outstanding returns the number of requests without an answer.
func (x *Exchange[T]) Outstanding() int { return len(x.outstanding) }

// Receive decodes the next bytes from the server. Frames may be split anywhere. It calls answered
// for each reply to a request and announced for each unsolicited reply. After an error, the session
// must end.
func (x *Exchange[T]) Receive(data []byte, answered func(T, Reply), announced func(Reply)) error {
	if len(x.partial) > 0 {
		x.partial = append(x.partial, data...)
		data = x.partial
	}

	for {
		reply, size, err := DecodeReply(data, x.voters)
		if err != nil {
			return err
		}
		if size == 0 {
			break
		}
		data = data[size:]

		if reply.Op == Leader {
			announced(reply)
			continue
		}

		entry, ok := x.outstanding[reply.ID]
		if !ok {
			if err := x.discardNameAnswer(reply); err != nil {
				return err
			}
			continue
		}
		if !reply.Answers(entry.kind) {
			return ErrWrongKind
		}
		if reply.Op == Indeterminate && entry.kind.IsAcquire() {
			return ErrLeaderChanged
		}

		delete(x.outstanding, reply.ID)
		answered(entry.owner, reply)
	}

	x.partial = append(x.partial[:0], data...)
	return nil
}

// discardNameAnswer handles a reply that matches no outstanding request. That is an error, unless it is the
// first reply to the request from SendName.
func (x *Exchange[T]) discardNameAnswer(reply Reply) error {
	if reply.ID != nameID || !x.isNameUnanswered {
		return ErrUnknownID
	}
	if !reply.Answers(Release) {
		return ErrWrongKind
	}

	x.isNameUnanswered = false
	return nil
}

// Abandon forgets all unanswered requests, and returns their owners in the order in which the requests were
// sent. Call it when the session has ended.
func (x *Exchange[T]) Abandon() []T {
	ids := make([]uint64, 0, len(x.outstanding))
	for id := range x.outstanding {
		ids = append(ids, id)
	}
	slices.Sort(ids)

	owners := make([]T, 0, len(ids))
	for _, id := range ids {
		owners = append(owners, x.outstanding[id].owner)
	}

	x.outstanding = make(map[uint64]entry[T])
	return owners
}
