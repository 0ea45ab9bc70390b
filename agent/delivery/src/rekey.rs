//! Tells a server that the recipients of a subscribed home have changed.

use cid::Cid;
use serde_bytes::ByteBuf;
use snapshot::{
    home::Home,
    keys::{Identities, RecipientSet},
};
use tlog::statement::stored;

use crate::{
    DeliveryError, Fingerprint,
    client::{Client, unexpected},
    follow,
    format::wire::{Answer, Ask, KeyChange, solve},
    subscription::{Mismatch, Subscription, digest},
};

pub struct Rekey<'a> {
    pub home: &'a Home,
    pub client: &'a Client,
    /// Keys that can solve challenges.
    pub identities: Option<&'a Identities>,
}

impl Rekey<'_> {
    /// Sends the recipients, and notes the outcome in the subscription.
    pub fn send(
        &self,
        subscription: &mut Subscription,
        recipients: &RecipientSet,
    ) -> Result<(), DeliveryError> {
        let home = self.home.path();
        let (digest, recipients) = digest(self.home, subscription.origin(), recipients);
        let fingerprint = Fingerprint::of(&digest);
        let seen = follow::update(home, subscription, self.client)?
            .0
            .head()
            .size;
        let is_done = self.ask(&digest, |solution| {
            Ask::Rekey(KeyChange {
                recipients: recipients.clone(),
                seen,
                solution,
            })
        });
        let mismatch = match is_done {
            Ok(true) => {
                follow::update(home, subscription, self.client)?;
                let history = subscription.history(home)?;
                if history.fingerprint_of(&self.home.peer_id().to_string()) != Some(fingerprint) {
                    return Err(DeliveryError::Invalid("a log without the new recipients"));
                }
                subscription.fingerprint = fingerprint;
                subscription.keys.accept(recipients);
                return Ok(());
            }
            Ok(false) => Mismatch::Pending(fingerprint),
            Err(DeliveryError::Refused(refusal)) => Mismatch::Refused(refusal),
            Err(error) => return Err(error),
        };
        let keys = &mut subscription.keys;
        keys.mismatch = Some(mismatch);
        keys.only_adds =
            !keys.accepted.is_empty() && keys.accepted.iter().all(|key| recipients.contains(key));
        Ok(())
    }

    /// Asks the server to stop using the former recipients. Those that it still uses stay in the subscription.
    pub fn retire(&self, subscription: &mut Subscription) -> Result<(), DeliveryError> {
        for key in subscription.keys.retiring.clone() {
            let is_done = self.ask(&stored::digest(key.as_bytes()), |solution| Ask::Retire {
                recipient: key.clone(),
                solution,
            });
            match is_done {
                Ok(true) => {
                    subscription.keys.retiring.retain(|other| *other != key);
                    subscription.keys.retired.push(key);
                }
                Ok(false) | Err(DeliveryError::Refused(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Returns false if no identity solves the challenge of the server.
    fn ask(
        &self,
        digest: &Cid,
        ask: impl Fn(Option<ByteBuf>) -> Ask,
    ) -> Result<bool, DeliveryError> {
        let challenge = match self.client.ask(ask(None))? {
            Answer::Done => return Ok(true),
            Answer::Challenge(challenge) => challenge,
            _ => return Err(unexpected()),
        };
        let Some(secret) = self.identities.and_then(|all| all.decrypt(&challenge).ok()) else {
            return Ok(false);
        };
        let solution = solve(&secret, digest).to_vec().into();
        Ok(self.client.ask(ask(Some(solution)))? == Answer::Done)
    }
}
