//! A certificate's subject names and validity period.

use crate::limits::CERTIFICATE_NOTICE_DAYS;
use crate::os::calendar::{DAY_SECONDS, date};
use rustls::pki_types::CertificateDer;
use std::fmt;
use std::ops::Range;
use ticketing_auth::CertificateFields as Fields;
use webpki::{EndEntityCert, Error};

/// What operators need to know about a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Certificate {
    names: Vec<String>,
    /// The leaf certificate's own validity period. A client may not need the rest of the chain.
    own_unix_seconds: Range<u64>,
    /// The earliest expiry of any certificate in the chain. After that, peers may reject the chain.
    pub(crate) end_unix_seconds: u64,
    /// Why other nodes will reject this certificate regardless of the date, and the remedy.
    pub(crate) flaw: Option<String>,
}

impl Certificate {
    /// Reads the certificate at the start of a chain.
    ///
    /// # Errors
    /// If it is not a certificate that TLS can use.
    pub(crate) fn read(chain: &[CertificateDer<'_>]) -> Result<Self, Error> {
        let (first, others) = chain.split_first().ok_or(Error::BadDer)?;
        let Fields { names, valid_unix_seconds: own_unix_seconds } = fields(first)?;
        let ends =
            others.iter().filter_map(|other| Some(fields(other).ok()?.valid_unix_seconds.end));
        let end_unix_seconds = ends.fold(own_unix_seconds.end, u64::min);
        Ok(Self { names, own_unix_seconds, end_unix_seconds, flaw: None })
    }

    /// A certificate without names.
    #[cfg(test)]
    pub(crate) fn lasting(start_unix_seconds: u64, end_unix_seconds: u64) -> Self {
        Self {
            names: Vec::new(),
            own_unix_seconds: start_unix_seconds..end_unix_seconds,
            end_unix_seconds,
            flaw: None,
        }
    }

    /// Clamps `unix_seconds` to the certificate's validity period.
    pub(crate) fn valid_near(&self, unix_seconds: u64) -> u64 {
        unix_seconds.clamp(self.own_unix_seconds.start, self.own_unix_seconds.end)
    }

    /// Days until the chain expires, rounded up, or 0 if it has expired.
    fn days_left(&self, now_unix_seconds: u64) -> u64 {
        self.end_unix_seconds.saturating_sub(now_unix_seconds).div_ceil(DAY_SECONDS)
    }

    /// Whether any certificate in the chain has expired.
    pub(crate) fn has_ended(&self, now_unix_seconds: u64) -> bool {
        self.days_left(now_unix_seconds) == 0
    }

    /// Returns the reason if every client would reject the certificate at the given time.
    pub(crate) fn refusal(&self, now_unix_seconds: u64) -> Option<&str> {
        if let Some(flaw) = &self.flaw {
            Some(flaw)
        } else if now_unix_seconds >= self.own_unix_seconds.end {
            Some("the certificate has expired, so clients and peers will reject it; renew it")
        } else if now_unix_seconds < self.own_unix_seconds.start {
            Some(
                "the certificate is not valid yet, so clients and peers will reject it; wait, or \
                 check the clock",
            )
        } else {
            None
        }
    }

    /// Returns the reason if at least some clients would reject the chain at the given time.
    pub(crate) fn fault(&self, now_unix_seconds: u64) -> Option<&str> {
        let of_chain = "a CA certificate in the chain has expired; replace it, or remove it if \
             clients do not need it";
        self.refusal(now_unix_seconds).or(self.has_ended(now_unix_seconds).then_some(of_chain))
    }

    /// How many of the expiry notices in [`CERTIFICATE_NOTICE_DAYS`] have become due.
    pub(crate) fn notice_count(&self, now_unix_seconds: u64) -> usize {
        let days_left = self.days_left(now_unix_seconds);
        CERTIFICATE_NOTICE_DAYS.iter().filter(|days| days_left <= **days).count()
    }

    /// Formats the expiry date, the days left and the subject names as `name=value` pairs.
    pub(crate) fn describe(&self, now_unix_seconds: u64) -> impl fmt::Display {
        let end = date(self.end_unix_seconds);
        let days_left = self.days_left(now_unix_seconds);
        let ends = if self.has_ended(now_unix_seconds) { "ended" } else { "ends" };
        // Spaces separate the pairs, and commas separate the names.
        let escape = |name: &String| name.replace(' ', r"\x20").replace(',', r"\x2c");
        let names: Vec<_> = self.names.iter().map(escape).collect();
        format!("{ends}={end} days_left={days_left} names={}", names.join(","))
    }
}

fn fields(certificate: &CertificateDer<'_>) -> Result<Fields, Error> {
    // Let webpki, which also verifies peers' certificates, decide whether TLS can use this one.
    EndEntityCert::try_from(certificate)?;
    let fields = Fields::read(certificate).map_err(|_| Error::BadDer)?;
    let Range { start, end } = fields.valid_unix_seconds;
    if start > end { Err(Error::InvalidCertValidity) } else { Ok(fields) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{CertificateParams, KeyPair, SanType, date_time_ymd};

    /// 2030-03-01 00:00:00 UTC.
    const END: u64 = 1_898_553_600;

    fn certificate(names: &[&str], year: i32, month: u8) -> CertificateDer<'static> {
        let names: Vec<_> = names.iter().map(|name| (*name).to_owned()).collect();
        let mut params = CertificateParams::new(names).expect("names");
        params.not_before = date_time_ymd(year - 1, month, 1);
        params.not_after = date_time_ymd(year, month, 1);
        let key = KeyPair::generate().expect("a key");
        params.self_signed(&key).expect("a certificate").der().clone()
    }

    #[test]
    fn separators_in_names_are_escaped() {
        let names = vec!["a b".to_owned(), "urn:c,d".to_owned()];
        let odd = Certificate { names, ..Certificate::lasting(0, END) };
        let text = odd.describe(0).to_string();
        assert!(text.ends_with(r" names=a\x20b,urn:c\x2cd"), "{text}");
    }

    #[test]
    fn names_and_end_are_read() {
        let chain =
            [certificate(&["a.example", "*.b.example", "192.0.2.1", "2001:db8::1"], 2030, 3)];
        let read = Certificate::read(&chain).expect("a certificate");
        assert_eq!(
            read.describe(END - DAY_SECONDS - 1).to_string(),
            "ends=2030-03-01 days_left=2 names=a.example,*.b.example,192.0.2.1,2001:db8::1"
        );
        assert!(read.describe(END).to_string().starts_with("ended=2030-03-01 days_left=0 "));
        let start = END - 365 * DAY_SECONDS;
        let is_refused = [start - 1, start, END - 1, END].map(|now| read.fault(now).is_some());
        assert_eq!(is_refused, [true, false, false, true]);
        let longer = [certificate(&["a"], 2031, 1), certificate(&["authority"], 2030, 3)];
        let longer = Certificate::read(&longer).expect("certificates");
        assert_eq!(longer.end_unix_seconds, END);
        assert!(longer.fault(END).is_some() && longer.refusal(END).is_none());
        assert!(Certificate::read(&[b"junk".to_vec().into()]).is_err());
    }

    #[test]
    fn unusual_names_and_dates_are_read_or_refused() {
        let read = |names: Vec<SanType>, start_year, end_year| {
            let mut params = CertificateParams::default();
            params.subject_alt_names = names;
            params.not_before = date_time_ymd(start_year, 1, 1);
            params.not_after = date_time_ymd(end_year, 1, 1);
            let signed = params.self_signed(&KeyPair::generate().expect("a key"));
            Certificate::read(&[signed.expect("a certificate").der().clone()])
        };
        let text = |text: &str| text.try_into().expect("ASCII");
        let names = vec![
            SanType::Rfc822Name(text("a@b.example")),
            SanType::URI(text("spiffe://a.example/b(1)")),
            SanType::DnsName(text("two\nlines")),
        ];
        let names = read(names, 2020, 2030).expect("a certificate").names;
        assert_eq!(names, ["spiffe://a.example/b(1)", "two\\nlines"]);
        // From 2050 on, times have another encoding.
        let late = read(Vec::new(), 2049, 2050).expect("a certificate");
        assert_eq!(late, Certificate::lasting(2_493_072_000, 2_524_608_000));
        assert_eq!(read(Vec::new(), 2031, 2030), Err(Error::InvalidCertValidity));
    }

    #[test]
    fn the_end_is_announced_30_7_and_1_days_before_and_when_it_has_come() {
        let certificate = Certificate::lasting(0, END);
        let notices = |days_before: u64| certificate.notice_count(END - days_before * DAY_SECONDS);
        assert_eq!([31, 30, 8, 7, 2, 1].map(notices), [0, 1, 1, 2, 2, 3]);
        assert_eq!(certificate.notice_count(END - 1), 3);
        assert!(!certificate.has_ended(END - 1));
        assert_eq!([END, END + 1].map(|now| certificate.notice_count(now)), [4, 4]);
        assert!(certificate.has_ended(END));
    }
}
