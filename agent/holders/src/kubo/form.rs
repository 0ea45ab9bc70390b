//! Multipart forms that contain one CAR, for Kubo and IPFS Cluster.

/// Text that encloses the CAR. It must be unpredictable, because the blocks can contain any data.
pub(crate) struct Boundary(String);

impl Boundary {
    pub(crate) fn random() -> Result<Self, getrandom::Error> {
        let mut random = [0; 16];
        getrandom::fill(&mut random)?;
        Ok(Self(format!(
            "souverain-{:032x}",
            u128::from_be_bytes(random)
        )))
    }

    pub(crate) fn content_type(&self) -> String {
        format!("multipart/form-data; boundary={}", self.0)
    }

    /// Returns the text before the CAR.
    pub(crate) fn head(&self) -> String {
        format!(
            "--{}\r\nContent-Disposition: form-data; name=\"file\"; filename=\"snapshot.car\"\r\n\
             Content-Type: application/octet-stream\r\n\r\n",
            self.0
        )
    }

    /// Returns the text after the CAR.
    pub(crate) fn tail(&self) -> String {
        format!("\r\n--{}--\r\n", self.0)
    }
}
