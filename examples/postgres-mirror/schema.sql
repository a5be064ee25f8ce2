-- The sender of each collection, and its last applied event.
create table if not exists atoll_streams (
    collection text primary key,
    source text not null,
    sequence bigint not null default 0,
    -- Counts snapshots. When one completes, rows of earlier generations are deleted.
    generation bigint not null default 0
);

create table if not exists atoll_rows (
    collection text,
    key text,
    value jsonb,
    bytes bytea,
    siblings jsonb,
    expires_at timestamptz,
    generation bigint not null,
    primary key (collection, key)
);

-- The delete of an expired key arrives some time after the expiry.
create or replace view atoll_mirror as
select collection, key, value, bytes, siblings, expires_at from atoll_rows where expires_at is null or expires_at > now();

-- Applies one batch in one transaction. Repeated events are skipped, and missing events are an error.
create or replace function atoll_apply(batch jsonb) returns void language plpgsql as $$
declare
    stream atoll_streams;
    event jsonb := batch -> 0;
    line jsonb;
begin
    insert into atoll_streams (collection, source) values (event #>> '{data,collection}', event ->> 'source') on conflict do nothing;
    select * into stream from atoll_streams where collection = event #>> '{data,collection}' for update;
    if stream.source <> event ->> 'source' then
        stream.source := event ->> 'source';
        stream.sequence := 0;
    end if;

    for event in select jsonb_array_elements(batch) loop
        continue when (event ->> 'sequence')::bigint <= stream.sequence;
        stream.sequence := stream.sequence + 1;
        if (event ->> 'sequence')::bigint is distinct from stream.sequence then
            raise 'event % is missing; restart the sender with a new checkpoint', stream.sequence;
        end if;
        line := event -> 'data';
        case event ->> 'type'
        when 'dev.atoll.snapshot.started' then
            stream.generation := stream.generation + 1;
        when 'dev.atoll.snapshot.completed' then
            delete from atoll_rows where collection = stream.collection and generation < stream.generation;
        when 'dev.atoll.key.deleted' then
            delete from atoll_rows where collection = stream.collection and key = line ->> 'key';
        when 'dev.atoll.key.written' then
            insert into atoll_rows
            values (stream.collection, line ->> 'key', line -> 'value', decode(line ->> 'valueBase64', 'base64'), line -> 'siblings',
                    (line ->> 'expiresAt')::timestamptz, stream.generation)
            on conflict (collection, key) do update
            set value = excluded.value, bytes = excluded.bytes, siblings = excluded.siblings, expires_at = excluded.expires_at,
                generation = excluded.generation;
        else
            null;
        end case;
    end loop;

    update atoll_streams set source = stream.source, sequence = stream.sequence, generation = stream.generation
    where collection = stream.collection;
end
$$;
