-- One row for each transactional id: which instance may write, and the token of the last transaction that committed.
create table sekali_txn (
    id         text primary key,
    generation bigint not null,
    token      text
);

create table transfers (
    id        integer primary key,
    payer     integer not null,
    payee     integer not null,
    cents     bigint  not null,
    reference text    not null -- new in every attempt, so the records of a failed attempt match no row
);
