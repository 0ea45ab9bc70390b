//! Lists in pages. A cursor is the key of the last item, so new items never shift a page.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{error::Result, http::input::malformed};

const DEFAULT_LIMIT: usize = 100;
const LIMIT_MAX: usize = 500;
/// Condition in SQL for the tenant `?1`, or for all if it is NULL. SQLite can use an index for it.
pub(super) fn of_tenant(tenant: Option<&String>) -> &'static str {
    tenant.map_or("?1 IS NULL", |_| "tenant = ?1")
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
