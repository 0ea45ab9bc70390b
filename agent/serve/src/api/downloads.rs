//! Links to the exports of persons. A link has the key of its file, and needs no token.

use std::{
    io::{self, Read, Seek, SeekFrom},
    sync::Arc,
};

use axum::{
    Extension, Router,
    body::Body,
    http::{HeaderMap, HeaderValue, StatusCode, Uri, header},
    response::{Html, IntoResponse, Response},
    routing::get,
};
use operations::subject::download::{self, Key};
use uuid::Uuid;

use crate::{
    Service, Time,
    error::{Refusal, Result},
    http::{caller::blocking, range::Part},
    jobs::{Job, JobState, person::PersonLanguage},
    subjects::case::{self, Case},
};

const PATH: &str = "/downloads/";
const FILE_NAME: &str = "personal-data.zip";
/// Number of bytes that are decrypted at once.
const CHUNK_SIZE: u64 = 256 << 10;
/// Seconds after which a client asks again for an export that is not ready.
const RETRY_AFTER: &str = "2";
const STYLE: &str = ":root{color-scheme:light dark}body{font:1rem/1.5 system-ui,sans-serif;max-width:36rem;margin:4rem auto;\
padding:0 1rem}h1{font-size:1.375rem;line-height:1.3}";

/// Reason for which a link gives no file.
#[derive(Clone, Copy, PartialEq)]
enum Obstacle {
    NotReady,
    /// The link has expired or is wrong, or the person was erased.
    Gone,
    DiskFull,
    Failed,
}

pub(super) fn routes() -> Router {
    let style = async || ([(header::CONTENT_TYPE, "text/css; charset=utf-8")], STYLE);
    Router::new()
        .route("/downloads.css", get(style))
        .route(PATH, get(download))
        .route("/downloads/{*link}", get(download))
}

/// Returns the link of an export, with the name by which the client has reached the server.
pub(super) fn url(service: &Service, headers: &HeaderMap, job: &str, key: &Key) -> String {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let is_secure = service.config.tls_cert.is_some() || text("x-forwarded-proto") == Some("https");
    let scheme = if is_secure { "https" } else { "http" };
    format!(
        "{scheme}://{}{PATH}{job}.{}",
        text("host").unwrap_or_default(),
        *key.to_text()
    )
}

async fn download(
    Extension(service): Extension<Arc<Service>>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response> {
    blocking(move || {
        let mut language = None;
        let link = uri.path().strip_prefix(PATH).unwrap_or_default();
        let answer = match answer(&service, link, &headers, &mut language) {
            Err(error) if error.is_outage() => return Err(error),
            answer => service.report("send the export of a person", answer),
        };
        let answer = answer.unwrap_or(Err(Obstacle::Failed));
        Ok(answer.unwrap_or_else(|obstacle| obstacle.explain(&headers, language)))
    })
    .await
}

/// Sets `language` to that of a valid link.
fn answer(
    service: &Service,
    link: &str,
    headers: &HeaderMap,
    language: &mut Option<PersonLanguage>,
) -> Result<Result<Response, Obstacle>> {
    let parts = link.split_once('.');
    let Some((id, key)) =
        parts.and_then(|(id, key)| Some((id.parse::<Uuid>().ok()?, Key::parse(key)?)))
    else {
        return Ok(Err(Obstacle::Gone));
    };
    let job: Option<Job> = service
        .database
        .read()
        .first("id = ?", &[&id.to_string()])?;
    // The job can just have ended on another server.
    store::backing::refresh()?;
    let found = Case::read(service, id)?.and_then(|mut case| Some((case.link.take()?, case)));
    let Some((link, case)) = found.filter(|(link, _)| link.recipient == key.recipient()) else {
        return Ok(Err(Obstacle::Gone));
    };
    *language = link.language;
    if link.expires <= Time::now() {
        service.report(
            "delete an expired download",
            case::clean_up_one(service, id),
        );
        return Ok(Err(Obstacle::Gone));
    }
    if let Some(obstacle) = job.as_ref().and_then(Obstacle::of) {
        return Ok(Err(obstacle));
    }
    let Some(mut file) = case
        .tenant(service)?
        .map(|tenant| download::open(&tenant.home, id, &key))
        .transpose()?
        .flatten()
    else {
        return Ok(Err(Obstacle::Gone));
    };
    let part = Part::wanted(headers, file.seek(SeekFrom::End(0))?, &id.to_string());
    let bytes = part.bytes().unwrap_or_default();
    file.seek(SeekFrom::Start(bytes.start))?;
    Ok(Ok(part.respond(
        "application/zip",
        FILE_NAME,
        stream(file.take(bytes.end - bytes.start)),
    )))
}

/// Reads a file while the client takes it. No thread waits for a slow client.
fn stream(file: impl Read + Send + 'static) -> Body {
    let next = async |mut file| {
        let read = blocking(move || {
            let mut chunk = Vec::new();
            Read::take(&mut file, CHUNK_SIZE).read_to_end(&mut chunk)?;
            Ok((!chunk.is_empty()).then_some((chunk, file)))
        });
        read.await.map_err(io::Error::other)
    };
    Body::from_stream(futures_util::stream::try_unfold(file, next))
}

impl Obstacle {
    fn of(job: &Job) -> Option<Self> {
        let mut results = job.results.iter().flatten();
        match job.state {
            JobState::Waiting | JobState::Running => Some(Self::NotReady),
            _ if job.has_result() => None,
            _ if results.any(|result| result["code"] == "disk-full") => Some(Self::DiskFull),
            _ => Some(Self::Failed),
        }
    }

    /// Returns a page for a browser, and a problem for other clients.
    fn explain(self, headers: &HeaderMap, language: Option<PersonLanguage>) -> Response {
        let text = |name| {
            headers
                .get(name)
                .and_then(|value| value.to_str().ok())
                .unwrap_or_default()
        };
        let refusal = if self == Self::NotReady {
            Refusal::Conflict
        } else {
            Refusal::Gone
        };
        let mut response = if text(header::ACCEPT).contains("text/html") {
            let status = StatusCode::from_u16(refusal as u16).expect("all are valid");
            let language = language.unwrap_or_else(|| preferred(text(header::ACCEPT_LANGUAGE)));
            (status, Html(self.page(language))).into_response()
        } else {
            let [cause, step] = self.sentences(PersonLanguage::En);
            refusal.with(cause, step).into_response()
        };
        if self == Self::NotReady {
            let headers = response.headers_mut();
            headers.insert(header::RETRY_AFTER, HeaderValue::from_static(RETRY_AFTER));
            headers.insert(header::REFRESH, HeaderValue::from_static(RETRY_AFTER));
        }
        response
    }

    fn page(self, language: PersonLanguage) -> String {
        let ([cause, step], code) = (self.sentences(language), crate::metrics::word(language));
        format!(
            "<!doctype html>\n<html lang=\"{code}\"><meta charset=\"utf-8\">\
             <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\"><title>{cause}</title>\
             <link rel=\"icon\" href=\"/icon.svg\"><link rel=\"stylesheet\" href=\"/downloads.css\">\
             <main><h1>{cause}</h1><p>{step}</p></main></html>\n"
        )
    }

    /// Returns the cause and the next step.
    fn sentences(self, language: PersonLanguage) -> [&'static str; 2] {
        use PersonLanguage::{En, Fr};
        match (self, language) {
            (Self::NotReady, En) => [
                "Your data is being prepared.",
                "The download starts by itself when the file is ready. You can also open this link again later.",
            ],
            (Self::NotReady, Fr) => [
                "Vos données sont en préparation.",
                "Le téléchargement commence dès que le fichier est prêt. Vous pouvez aussi rouvrir ce lien plus tard.",
            ],
            (Self::Gone, En) => [
                "This link has expired, or is not complete.",
                "Ask for your data again in the application that gave you the link.",
            ],
            (Self::Gone, Fr) => [
                "Ce lien a expiré, ou il est incomplet.",
                "Demandez de nouveau vos données dans l’application qui vous a donné ce lien.",
            ],
            (Self::DiskFull, En) => [
                "The server had no space for your data.",
                "Ask for your data again later. If that fails too, tell the support of the application.",
            ],
            (Self::DiskFull, Fr) => [
                "Le serveur n’avait plus de place pour vos données.",
                "Demandez-les de nouveau plus tard. Si cela échoue encore, prévenez l’assistance de l’application.",
            ],
            (Self::Failed, En) => [
                "Your data could not be prepared.",
                "Ask for your data again. If that fails too, tell the support of the application.",
            ],
            (Self::Failed, Fr) => [
                "Vos données n’ont pas pu être préparées.",
                "Demandez-les de nouveau. Si cela échoue encore, prévenez l’assistance de l’application.",
            ],
        }
    }
}

/// Returns the first language in `Accept-Language` that the pages have. Browsers list them by preference.
fn preferred(accepted: &str) -> PersonLanguage {
    let known = |entry: &str| match &*entry.trim().split(['-', ';']).next()?.to_ascii_lowercase() {
        "en" => Some(PersonLanguage::En),
        "fr" => Some(PersonLanguage::Fr),
        _ => None,
    };
    accepted.split(',').find_map(known).unwrap_or_default()
}
