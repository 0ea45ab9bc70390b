//! A database and a folder that follow the deliveries. One node at a time has them, to keep a life short.

use super::{
    application,
    model::{Customer, Data, Node},
    world::World,
};

/// Returns the arguments of `subscribe` that give both targets in a directory to an option.
pub(super) fn arguments(option: &str, directory: &str) -> String {
    format!("{option} sqlite:{directory}/app.sqlite {option} {directory}/folder")
}

/// Returns the data in the live copies of a node, if it has any, and checks that it is the customer's.
pub(super) fn read(world: &World, customer: &Customer, node: &Node) -> Option<Data> {
    let directory = node.live_copies.as_ref()?;
    let data = application::read(&world.sandbox.path(directory));
    assert!(
        data.is_subset(&customer.owned),
        "only its own: the live copies have {data:?}"
    );
    let tables = ["orders", "carts"].map(|table| {
        world
            .sandbox
            .read(&format!("{directory}/folder/nightly/app/{table}.csv"))
    });
    let rows = tables.iter().flat_map(|text| text.lines().skip(1));
    // The first column is the rowid.
    let in_folder =
        Data::from_iter(rows.filter_map(|row| row.split(',').nth(1).map(str::to_owned)));
    let in_database = data.iter().filter(|name| !name.starts_with("file-"));
    assert!(
        in_folder.iter().eq(in_database),
        "green means arrived: the folder has {in_folder:?}"
    );
    Some(data)
}
