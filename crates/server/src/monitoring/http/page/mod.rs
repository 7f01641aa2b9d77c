//! The live page, as a single HTML document with inline CSS and JavaScript.

use base64::prelude::{BASE64_STANDARD, Engine};
use hyper::header::HeaderValue;
use ring::digest::{SHA256, digest};

const MARKUP: &str = include_str!("page.html");
const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

pub(super) struct Page {
    pub(super) document: String,
    /// The Content Security Policy. It only allows the page's own script, so a lock key can't
    /// inject code.
    pub(super) policy: HeaderValue,
}

impl Page {
    pub(super) fn new() -> Self {
        let document = MARKUP
            .replacen("<style></style>", &format!("<style>{STYLE}</style>"), 1)
            .replacen("<script></script>", &format!("<script>{SCRIPT}</script>"), 1);
        let [style, script] =
            [STYLE, SCRIPT].map(|text| BASE64_STANDARD.encode(digest(&SHA256, text.as_bytes())));
        let policy = format!(
            "default-src 'none'; style-src 'sha256-{style}'; script-src 'sha256-{script}'; \
             connect-src 'self'; img-src data:; base-uri 'none'; frame-ancestors 'none'"
        );
        Self { document, policy: policy.try_into().expect("ASCII") }
    }
}
