//! Forms for the fields that JSON cannot hold as they are.

/// A map whose keys are not texts or numbers.
pub mod pairs {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub fn serialize<S: Serializer>(
        map: impl IntoIterator<Item: Serialize>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        to.collect_seq(map)
    }

    pub fn deserialize<'de, M, D>(from: D) -> Result<M, D::Error>
    where
        M: IntoIterator + FromIterator<<M as IntoIterator>::Item>,
        M::Item: Deserialize<'de>,
        D: Deserializer<'de>,
    {
        Ok(Vec::<M::Item>::deserialize(from)?.into_iter().collect())
    }
}

pub mod optional_arc {
    use std::sync::Arc;

    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub fn serialize<T: Serialize + ?Sized, S: Serializer>(
        value: &Option<Arc<T>>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        value.as_deref().serialize(to)
    }

    pub fn deserialize<'de, T: ?Sized, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<Arc<T>>, D::Error>
    where
        Box<T>: Deserialize<'de>,
    {
        Ok(Option::<Box<T>>::deserialize(from)?.map(Arc::from))
    }
}
