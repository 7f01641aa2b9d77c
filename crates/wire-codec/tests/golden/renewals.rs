//! Renewals: their bytes, and the answer of a server without long holds.

use crate::load::{cases, cases_in, unhex};
use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;
use ticketing_wire_codec::{Renewal, Reply, RequestId, Step, Token, decode_request};

#[test]
fn a_renewal_has_its_bytes_and_is_refused_as_a_release() {
    for case in cases_in("holds/restart.json") {
        let (bytes, key) = (case.bytes(), case.field_bytes("key_hex"));
        let renewal = Renewal {
            request_id: RequestId::new(case.number("request_id")).expect("not 0"),
            token: Token::new(case.number("token")).expect("not 0"),
            key: &key,
        };
        assert_eq!(Renewal::decode(&bytes), Some(renewal));
        assert_eq!(renewal.encode(&mut [0; REQUEST_SIZE_BYTES_MAX]), Ok(&bytes[..]));
        let Ok(Step::Complete { value, .. }) = decode_request(&bytes) else {
            panic!("{}: not a whole frame", case.id);
        };
        let code = value.operation.expect_err(&case.id);
        let answer = Reply::Refused { request_id: value.request_id, code }.encode();
        assert_eq!(answer.as_bytes(), unhex(case.answer_hex.as_deref().expect("an answer")));
    }
}

#[test]
fn no_other_request_is_a_renewal() {
    for case in cases(&["request-", "invalid-", "order-"]) {
        assert_eq!(Renewal::decode(&case.bytes()), None, "{}", case.id);
    }
}
