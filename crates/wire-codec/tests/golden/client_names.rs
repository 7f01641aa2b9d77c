//! The names of clients: their bytes, and the answer of a server that does not know them.

use crate::load::{cases, cases_in, unhex};
use ticketing_wire_codec::limits::{CLIENT_NAME_SIZE_BYTES_MAX, REQUEST_SIZE_BYTES_MAX};
use ticketing_wire_codec::{
    ClientName, ErrorCode, QueueHint, Reply, RequestId, Step, decode_request,
};

#[test]
fn a_name_has_its_bytes_and_is_refused_as_a_release() {
    for case in cases_in("names/client-name.json") {
        let (bytes, text) = (case.bytes(), case.field_bytes("name_hex"));
        let name = ClientName {
            request_id: RequestId::new(case.number("request_id")).expect("not 0"),
            name: str::from_utf8(&text).expect("UTF-8"),
        };
        assert_eq!((ClientName::decode(&bytes), QueueHint::decode(&bytes)), (Some(name), None));
        assert_eq!(name.encode(&mut [0; REQUEST_SIZE_BYTES_MAX]), Ok(&bytes[..]));
        let Ok(Step::Complete { value, .. }) = decode_request(&bytes) else {
            panic!("{}: not a whole frame", case.id);
        };
        let code = value.operation.expect_err(&case.id);
        let answer = Reply::Refused { request_id: value.request_id, code }.encode();
        assert_eq!(answer.as_bytes(), unhex(case.answer_hex.as_deref().expect("an answer")));
    }
}

#[test]
fn an_empty_or_overlong_name_is_neither_written_nor_read() {
    for size in [0, CLIENT_NAME_SIZE_BYTES_MAX + 1] {
        let text = "n".repeat(size);
        let name = ClientName { request_id: RequestId::new(1).expect("not 0"), name: &text };
        assert_eq!(name.encode(&mut [0; REQUEST_SIZE_BYTES_MAX]), Err(ErrorCode::BadKey));
        let one = 1_u64.to_be_bytes();
        let body = [&one[..], &one, b"\n", text.as_bytes()].concat();
        assert_eq!(ClientName::decode(&[&[b'R', 0, body.len() as u8], &body[..]].concat()), None);
    }
}

#[test]
fn no_other_request_is_a_name() {
    let marked = ["line/note.json", "holds/restart.json"].into_iter().flat_map(cases_in);
    for case in marked.chain(cases(&["request-", "invalid-", "order-"])) {
        assert_eq!(ClientName::decode(&case.bytes()), None, "{}", case.id);
    }
}
