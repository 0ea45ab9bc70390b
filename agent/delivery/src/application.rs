//! Asks a server for a subscription.

use snapshot::{
    home::Home,
    keys::{Identities, RecipientSet},
};

use crate::{
    DeliveryError, Ticket,
    client::{Client, unexpected},
    format::wire::{Answer, Application, Ask, solve},
    subscription::digest,
};

/// Sends a ticket with the recipients of a home. Returns false if the request must be confirmed first.
///
/// `identities` is called only if the tenant has a key already, which one of them may be.
pub fn apply<E: From<DeliveryError>>(
    client: &Client,
    (home, ticket, recipients): (&Home, &Ticket, &RecipientSet),
    identities: impl FnOnce() -> Result<Option<Identities>, E>,
) -> Result<bool, E> {
    let (digest, recipients) = digest(home, ticket.log.name(), recipients);
    let mut application = Application {
        ticket: ticket.id(),
        proof: ticket.prove(&digest).into(),
        recipients,
        solution: None,
    };
    let challenge = match client.ask(Ask::Subscribe(application.clone()))? {
        Answer::Done => return Ok(true),
        Answer::Challenge(challenge) => challenge,
        _ => return Err(unexpected().into()),
    };
    let Some(secret) = identities()?.and_then(|all| all.decrypt(&challenge).ok()) else {
        return Ok(false);
    };
    application.solution = Some(solve(&secret, &digest).to_vec().into());
    Ok(client.ask(Ask::Subscribe(application))? == Answer::Done)
}
