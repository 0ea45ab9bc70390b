-- Rounds that want help. `parcel` leads to all that their tenants have in common.
CREATE TABLE offers (
    id text PRIMARY KEY,
    leader bigint NOT NULL REFERENCES souverain.sessions ON DELETE CASCADE,
    parcel bytea NOT NULL
);

CREATE TABLE workers (
    offer text NOT NULL REFERENCES offers ON DELETE CASCADE,
    session bigint NOT NULL REFERENCES souverain.sessions ON DELETE CASCADE,
    PRIMARY KEY (offer, session)
);

-- A batch goes with its worker. The leader then serves the tenants that have no result.
CREATE TABLE batches (
    offer text NOT NULL REFERENCES offers ON DELETE CASCADE,
    number bigint NOT NULL,
    parcel bytea NOT NULL,
    worker bigint,
    PRIMARY KEY (offer, number),
    FOREIGN KEY (offer, worker) REFERENCES workers ON DELETE CASCADE
);

CREATE TABLE results (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    offer text NOT NULL REFERENCES offers ON DELETE CASCADE,
    sealed bytea NOT NULL
);
