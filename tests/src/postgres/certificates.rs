//! Certificates for servers and clients.

use rcgen::{
    BasicConstraints, Certificate, CertificateParams, DnType, IsCa, KeyPair, date_time_ymd,
};

/// A certificate authority.
pub struct Authority {
    certificate: Certificate,
    key: KeyPair,
}

/// A certificate and its key, in PEM.
#[derive(Debug)]
pub struct Credentials {
    pub certificate: String,
    pub key: String,
}

impl Authority {
    #[must_use]
    pub fn new(name: &str) -> Self {
        let mut parameters = parameters(name, &[]);
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().expect("a key");
        let certificate = parameters.self_signed(&key).expect("signs");
        Self { certificate, key }
    }

    #[must_use]
    pub fn pem(&self) -> String {
        self.certificate.pem()
    }

    /// Issues a certificate with a common name and alternative names.
    #[must_use]
    pub fn issue(&self, name: &str, alternatives: &[&str]) -> Credentials {
        self.sign(parameters(name, alternatives))
    }

    #[must_use]
    pub fn issue_expired(&self, name: &str) -> Credentials {
        let mut parameters = parameters(name, &[name]);
        parameters.not_after = date_time_ymd(2001, 1, 1);
        self.sign(parameters)
    }

    fn sign(&self, parameters: CertificateParams) -> Credentials {
        let key = KeyPair::generate().expect("a key");
        let signed = parameters.signed_by(&key, &self.certificate, &self.key);
        Credentials {
            certificate: signed.expect("signs").pem(),
            key: key.serialize_pem(),
        }
    }
}

fn parameters(name: &str, alternatives: &[&str]) -> CertificateParams {
    let alternatives: Vec<String> = alternatives.iter().map(|&name| name.into()).collect();
    let mut parameters = CertificateParams::new(alternatives).expect("valid names");
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters
}
