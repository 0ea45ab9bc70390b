-- Each object gets its row before its upload, and loses it after its deletion.
CREATE TABLE souverain.objects (
    home bigint NOT NULL,
    id text NOT NULL,
    -- NULL while a marker names the object.
    unused_since timestamptz DEFAULT clock_timestamp(),
    -- Session that can still commit the first marker.
    uploader bigint,
    is_deleting boolean NOT NULL DEFAULT false,
    PRIMARY KEY (home, id)
);
CREATE INDEX ON souverain.objects (unused_since) WHERE unused_since IS NOT NULL;

-- Progress of the search for objects without a row. It has one row.
CREATE TABLE souverain.object_search (began timestamptz NOT NULL, next_folder bigint NOT NULL);
INSERT INTO souverain.object_search VALUES (clock_timestamp(), 256);

-- The lock on the object's row orders a new marker and the decision to delete.
CREATE FUNCTION souverain.follow_marker() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF TG_OP <> 'DELETE' AND NEW.header IS NOT NULL THEN
        UPDATE souverain.objects SET unused_since = NULL, uploader = NULL
        WHERE home = NEW.home AND id = right(NEW.name, 32) AND NOT is_deleting;
        IF NOT FOUND THEN
            RAISE 'the bucket no longer has %', NEW.name USING ERRCODE = 'SV003';
        END IF;
    ELSIF TG_OP <> 'INSERT' AND OLD.header IS NOT NULL THEN
        UPDATE souverain.objects SET unused_since = clock_timestamp()
        WHERE home = OLD.home AND id = right(OLD.name, 32);
    END IF;
    RETURN NULL;
END
$$;
CREATE TRIGGER marker_written AFTER INSERT OR UPDATE ON souverain.files
FOR EACH ROW WHEN (NEW.name ~ '^objects/[0-9a-f]{32}$') EXECUTE FUNCTION souverain.follow_marker();
CREATE TRIGGER marker_deleted AFTER DELETE ON souverain.files
FOR EACH ROW WHEN (OLD.name ~ '^objects/[0-9a-f]{32}$') EXECUTE FUNCTION souverain.follow_marker();
