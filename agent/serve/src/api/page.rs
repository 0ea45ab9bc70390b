//! Lists in pages. A cursor is the key of the last item, so new items never shift a page.

use axum::{
    body::Bytes,
    http::{Uri, header},
    response::{IntoResponse, Response},
};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{
    Service,
    database::Record,
    error::Result,
    http::{
        caller::{Caller, blocking},
        input::malformed,
    },
};

const DEFAULT_LIMIT: usize = 100;
const LIMIT_MAX: usize = 500;
/// Condition in SQL for the tenant `?1`, or for all if it is NULL. SQLite can use an index for it.
pub(super) fn of_tenant(tenant: Option<&String>) -> &'static str {
    tenant.map_or("CAST(?1 AS TEXT) IS NULL", |_| "tenant = ?1")
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Paging {
    /// Value of `next` in the previous page.
    pub(super) cursor: Option<String>,
    /// Maximum number of items.
    #[param(minimum = 1, maximum = 500, default = 100)]
    limit: Option<usize>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct OfTenant {
    /// Limits the list to one tenant.
    pub(super) tenant: Option<String>,
}

#[derive(Serialize)]
pub(super) struct Page<T> {
    pub(super) items: Vec<T>,
    pub(super) next: Option<String>,
}

/// Describes a [`Page`] with a reference to the schema of its items. The derived description would repeat that schema.
impl<T: ToSchema> utoipa::IntoResponses for Page<T> {
    fn responses()
    -> std::collections::BTreeMap<String, utoipa::openapi::RefOr<utoipa::openapi::Response>> {
        let properties = serde_json::json!({
            "items": { "type": "array", "items": { "$ref": format!("#/components/schemas/{}", T::name()) } },
            "next": { "type": ["string", "null"], "description": "Cursor of the next page, unless this is the last one." },
        });
        let schema = serde_json::json!({ "type": "object", "required": ["items", "next"], "properties": properties });
        let content = serde_json::json!({ "application/json": { "schema": schema } });
        let response = serde_json::json!({ "description": "Page of the list", "content": content });
        serde_json::from_value(serde_json::json!({ "200": response })).expect("it is a response")
    }
}

/// Page that is JSON already.
pub(super) struct Written(Bytes);

impl IntoResponse for Written {
    fn into_response(self) -> Response {
        ([(header::CONTENT_TYPE, "application/json")], self.0).into_response()
    }
}

/// Runs a list that reads the files of homes, unless the caller has asked for it since the last change.
pub(super) async fn of_homes<T: Serialize>(
    caller: Caller,
    address: Uri,
    list: impl FnOnce(&Caller, &Service) -> Result<Page<T>> + Send + 'static,
) -> Result<Written> {
    blocking(move || {
        let (service, address) = (&caller.service, address.to_string());
        let answer = service.answers.answer(
            &service.database,
            &service.tenants,
            &caller.token.id,
            &address,
            || {
                let json = serde_json::to_vec(&list(&caller, service)?);
                Ok(json.expect("plain structures serialize").into())
            },
        );
        answer.map(Written)
    })
    .await
}

impl Paging {
    /// Returns the number of items to read: one more than the limit shows that there is a next page.
    pub(super) fn wanted(&self) -> Result<usize> {
        match self.limit.unwrap_or(DEFAULT_LIMIT) {
            limit @ 1..=LIMIT_MAX => Ok(limit + 1),
            _ => Err(malformed(format!("`limit` must be from 1 to {LIMIT_MAX}"))),
        }
    }

    /// Returns a text that is less than all keys of this page, in an ascending list.
    pub(super) fn after(&self) -> &str {
        self.cursor.as_deref().unwrap_or_default()
    }

    /// Returns a text that is greater than all keys of this page, in a descending list.
    pub(super) fn before(&self) -> &str {
        self.cursor.as_deref().unwrap_or("~")
    }

    /// Makes a page from rows of the database. [`ShownRows::show`](crate::lists::ShownRows::show) describes the functions.
    pub(super) fn of_rows<R: Record, T: Serialize>(
        &self,
        caller: &Caller,
        rows: Vec<(i64, String)>,
        show: impl Fn(R) -> (T, bool),
        key: impl Fn(&T) -> String,
    ) -> Result<Written> {
        let rows = (caller.service.shown_rows).show(&caller.token.id, rows, show, key)?;
        let page = self.page(rows.into_iter().map(Ok), |row| row.cursor.clone())?;
        let items: Vec<_> = page.items.iter().map(|row| row.json.as_str()).collect();
        let next = serde_json::json!(page.next).to_string();
        let parts = ["{\"items\":[", &items.join(","), "],\"next\":", &next, "}"];
        Ok(Written(parts.concat().into()))
    }

    /// Makes a page from the first items after the cursor.
    pub(super) fn page<T>(
        &self,
        items: impl IntoIterator<Item = Result<T>>,
        key: impl Fn(&T) -> String,
    ) -> Result<Page<T>> {
        let wanted = self.wanted()?;
        let mut items = items.into_iter().take(wanted).collect::<Result<Vec<T>>>()?;
        let has_more = items.len() == wanted;
        items.truncate(wanted - 1);
        Ok(Page {
            next: items.last().filter(|_| has_more).map(key),
            items,
        })
    }
}
