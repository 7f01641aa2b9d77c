//! Queue position hints: their bytes, and the answer of a server that does not know them.

use crate::load::{cases, cases_in, unhex};
use ticketing_wire_codec::{QueueHint, Reply, RequestId, Step, decode_request};

#[test]
fn a_hint_has_its_bytes_and_is_refused_as_a_release() {
    for case in cases_in("line/note.json") {
        let (bytes, request_id) = (case.bytes(), case.number("request_id"));
        let hint = QueueHint {
            request_id: RequestId::new(request_id).expect("not 0"),
            first_microseconds: case.number("first").try_into().expect("not 0"),
            now_microseconds: case.number("now"),
        };
        assert_eq!((QueueHint::decode(&bytes), &hint.encode()[..]), (Some(hint), &bytes[..]));
        let Ok(Step::Complete { value, size: QueueHint::SIZE_BYTES }) = decode_request(&bytes)
        else {
            panic!("{}: not a whole frame", case.id);
        };
        let code = value.operation.expect_err(&case.id);
        let answer = Reply::Refused { request_id: value.request_id, code }.encode();
        assert_eq!(answer.as_bytes(), unhex(case.answer_hex.as_deref().expect("an answer")));
    }
}

#[test]
fn no_other_request_is_a_hint() {
    for case in cases(&["request-", "invalid-", "order-"]) {
        assert_eq!(QueueHint::decode(&case.bytes()), None, "{}", case.id);
    }
}
