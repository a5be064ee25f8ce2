//! The bytes between a follower and its leader: a write, its outcome, and the read index. Protocol Buffers.
//!
//! Nodes of different versions exchange them: tags and error codes are never reused. An outcome that a follower cannot
//! read counts as a lost answer.

use std::time::Duration;

use bytes::Bytes;
use prost::Message;

use super::commit::Writer;
use atoll_api::http::RequestTimeout;
use atoll_core::constraint::UniqueField;
use atoll_core::intent::{Refusal, Rejection};
use atoll_core::member::RolledBack;
use atoll_core::revisions::{Answer, Rev};
use atoll_core::wire::pb;
use atoll_core::{Dot, Key, ReplicaId, Timestamp, VersionVector};
use atoll_store::{Command, Output, Written};

use super::DataError;
use super::commit::{Receipt, Write, WriteOutcome};
use super::scripts::ScriptStep;
use atoll_node_raft::write_error::WriteError;

#[derive(Clone, PartialEq, Message)]
struct WritePb {
    /// The request as the log has it: a command of one write. Its time is left for the leader to give.
    #[prost(bytes = "bytes", tag = "1")]
    command: Bytes,
    #[prost(message, repeated, tag = "2")]
    seen: Vec<pb::Vector>,
    #[prost(string, tag = "3")]
    concern: String,
    #[prost(uint64, tag = "4")]
    within_ns: u64,
    #[prost(bool, tag = "5")]
    is_at_home: bool,
    /// As in [`Writer`].
    #[prost(bytes = "bytes", tag = "6")]
    proof: Bytes,
    #[prost(message, optional, tag = "7")]
    decided_with: Option<pb::Vector>,
    #[prost(message, optional, tag = "8")]
    confirms: Option<pb::Dot>,
    /// See [`ScriptStep::Run`]. Sent from feature level 10.
    #[prost(bytes = "bytes", optional, tag = "12")]
    scripts: Option<Bytes>,
    #[prost(bool, tag = "15")]
    extends_on_progress: bool,
}

/// Has a receipt or an error.
#[derive(Clone, PartialEq, Message)]
struct OutcomePb {
    #[prost(message, optional, tag = "1")]
    receipt: Option<ReceiptPb>,
    #[prost(message, optional, tag = "2")]
    error: Option<ErrorPb>,
    #[prost(message, optional, tag = "3")]
    leader_vector: Option<pb::Vector>,
}

#[derive(Clone, PartialEq, Message)]
struct ReceiptPb {
    #[prost(message, optional, tag = "1")]
    entry: Option<EntryPb>,
    #[prost(message, optional, tag = "2")]
    session: Option<pb::Vector>,
    #[prost(bool, tag = "3")]
    repeats: bool,
    /// Empty when no concern asked: one that is met names a region at least.
    #[prost(string, repeated, tag = "4")]
    seen_by: Vec<String>,
    #[prost(bytes = "bytes", optional, tag = "5")]
    key: Option<Bytes>,
    #[prost(sint64, optional, tag = "6")]
    count: Option<i64>,
    #[prost(string, optional, tag = "7")]
    home: Option<String>,
    #[prost(message, repeated, tag = "8")]
    answers: Vec<AnswerPb>,
    /// 16 bytes, or none.
    #[prost(bytes = "vec", tag = "9")]
    tag: Vec<u8>,
    #[prost(bytes = "bytes", repeated, tag = "10")]
    replies: Vec<Bytes>,
}

/// Has a revision, or the place of a refusal in [`REFUSALS`].
#[derive(Clone, PartialEq, Message)]
struct AnswerPb {
    #[prost(message, optional, tag = "1")]
    done: Option<Rev>,
    #[prost(uint32, optional, tag = "2")]
    refusal: Option<u32>,
}

const REFUSALS: [Answer; 4] = [
    Answer::Conflict,
    Answer::Missing,
    Answer::NoDatabase,
    Answer::MissingStub,
];

#[derive(Clone, PartialEq, Message)]
struct EntryPb {
    #[prost(fixed64, tag = "1")]
    replica: u64,
    #[prost(uint64, tag = "2")]
    seq: u64,
    #[prost(fixed64, tag = "3")]
    time: u64,
}

/// The code says what the texts and numbers mean.
#[derive(Clone, PartialEq, Message)]
struct ErrorPb {
    #[prost(string, tag = "1")]
    code: String,
    #[prost(string, repeated, tag = "2")]
    texts: Vec<String>,
    #[prost(uint64, repeated, tag = "3")]
    numbers: Vec<u64>,
    /// Versions up to 0.3.0 neither send nor read it.
    #[prost(message, optional, boxed, tag = "4")]
    unique_field: Option<Box<UniqueField>>,
}

#[derive(Clone, PartialEq, Message)]
struct ReadIndexPb {
    #[prost(uint64, optional, tag = "1")]
    index: Option<u64>,
}

pub(super) fn encode_write(write: &Write) -> Bytes {
    let Write {
        request,
        seen,
        concern,
        within,
        extends_on_progress,
        is_at_home,
        confirms,
        script,
        held_bytes: _,
        by,
    } = write;
    let command = Command::Write {
        now: Timestamp(0),
        requests: vec![request.clone()],
    };
    let message = WritePb {
        command: command.encode(),
        seen: seen.iter().map(Into::into).collect(),
        concern: concern.to_string(),
        within_ns: nanoseconds(*within),
        extends_on_progress: *extends_on_progress,
        is_at_home: *is_at_home,
        confirms: confirms.map(|dot| pb::Dot {
            replica: dot.replica.0,
            seq: dot.seq,
        }),
        scripts: match script {
            Some(ScriptStep::Run(batch)) => Some(batch.clone()),
            // The sender's locks mean nothing to the receiver.
            Some(ScriptStep::Commit) | None => None,
        },
        proof: by.proof.clone(),
        decided_with: by.decided_with.as_deref().map(Into::into),
    };
    message.encode_to_vec().into()
}

pub(super) fn decode_write(bytes: Bytes) -> Option<Write> {
    let message = WritePb::decode(bytes).ok()?;
    let Command::Write { requests, .. } = Command::decode(&message.command).ok()? else {
        return None;
    };
    let [request] = requests.try_into().ok()?;
    let seen = message.seen.into_iter().map(|seen| seen.try_into().ok());
    Some(Write {
        request,
        seen: seen.collect::<Option<_>>()?,
        concern: message.concern.parse().ok()?,
        within: Duration::from_nanos(message.within_ns).min(RequestTimeout::MAX.as_duration()),
        extends_on_progress: message.extends_on_progress,
        is_at_home: message.is_at_home,
        confirms: message.confirms.map(|it| dot(it.replica, it.seq)),
        script: message.scripts.map(ScriptStep::Run),
        held_bytes: 0,
        by: Writer {
            proof: message.proof,
            decided_with: message
                .decided_with
                .map(VersionVector::try_from)
                .transpose()
                .ok()?
                .map(Into::into),
        },
    })
}

pub(super) fn encode_outcome(
    result: &Result<Receipt, DataError>,
    leader_vector: &VersionVector,
) -> Bytes {
    let message = OutcomePb {
        receipt: result.as_ref().ok().map(encode_receipt),
        error: result.as_ref().err().map(encode_error),
        leader_vector: Some(leader_vector.into()),
    };
    message.encode_to_vec().into()
}

/// The outcome of `write`.
pub(super) fn decode_outcome(bytes: Bytes, write: &Write) -> Option<WriteOutcome> {
    let message = OutcomePb::decode(bytes).ok()?;
    Some(WriteOutcome {
        result: match message.error {
            Some(error) => Err(decode_error(&error, write)?),
            None => Ok(decode_receipt(message.receipt?)?),
        },
        leader_vector: Some(message.leader_vector?.try_into().ok()?),
    })
}

pub(super) fn encode_read_index(index: u64) -> Bytes {
    ReadIndexPb { index: Some(index) }.encode_to_vec().into()
}

pub(super) fn decode_read_index(bytes: Bytes) -> Option<u64> {
    ReadIndexPb::decode(bytes).ok()?.index
}

fn encode_receipt(
    Receipt {
        written,
        seen_by,
        home,
    }: &Receipt,
) -> ReceiptPb {
    let Written {
        entry,
        session,
        repeats,
        key,
        count,
        tag,
        output,
    } = written;
    ReceiptPb {
        entry: entry.map(|(dot, time)| EntryPb {
            replica: dot.replica.0,
            seq: dot.seq,
            time: time.0,
        }),
        session: Some(session.into()),
        repeats: *repeats,
        key: key.as_ref().map(Key::bytes),
        count: *count,
        tag: tag.iter().flat_map(|tag| tag.to_le_bytes()).collect(),
        replies: output.replies().to_vec(),
        answers: output.answers().iter().map(encode_answer).collect(),
        home: home.as_ref().map(ToString::to_string),
        seen_by: seen_by.clone().unwrap_or_default(),
    }
}

fn decode_receipt(receipt: ReceiptPb) -> Option<Receipt> {
    let entry = |EntryPb { replica, seq, time }| (dot(replica, seq), Timestamp(time));
    Some(Receipt {
        written: Written {
            entry: receipt.entry.map(entry),
            session: receipt.session?.try_into().ok()?,
            repeats: receipt.repeats,
            key: receipt.key.map(Key::new).transpose().ok()?,
            count: receipt.count,
            tag: receipt.tag.try_into().ok().map(u128::from_le_bytes),
            output: if !receipt.answers.is_empty() {
                let answers = receipt.answers.into_iter().map(decode_answer);
                Output::Revisions(answers.collect::<Option<_>>()?)
            } else if !receipt.replies.is_empty() {
                Output::Redis(receipt.replies)
            } else {
                Output::None
            },
        },
        home: receipt.home.and_then(|home| home.parse().ok()),
        seen_by: Some(receipt.seen_by).filter(|regions| !regions.is_empty()),
    })
}

fn encode_answer(answer: &Answer) -> AnswerPb {
    match answer {
        Answer::Done(rev) => AnswerPb {
            done: Some(rev.clone()),
            refusal: None,
        },
        _ => AnswerPb {
            done: None,
            refusal: (0..)
                .zip(REFUSALS)
                .find(|(_, known)| known == answer)
                .map(|(place, _)| place),
        },
    }
}

fn decode_answer(AnswerPb { done, refusal }: AnswerPb) -> Option<Answer> {
    done.map(Answer::Done)
        .or_else(|| REFUSALS.get(refusal? as usize).cloned())
}

fn coded(code: &str, texts: &[&String], numbers: &[u64]) -> ErrorPb {
    ErrorPb {
        code: code.to_owned(),
        texts: texts.iter().copied().cloned().collect(),
        numbers: numbers.to_vec(),
        unique_field: None,
    }
}

/// An error as another node would receive it.
pub(super) fn round_trip(error: &DataError) -> Option<DataError> {
    decode_error(&encode_error(error), &Write::of(Vec::new()))
}

fn encode_error(error: &DataError) -> ErrorPb {
    match error {
        DataError::Write(error) => encode_write_error(error),
        DataError::NotReached { missing, .. } => {
            let (regions, seqs): (Vec<_>, Vec<u64>) = missing.iter().unzip();
            coded("not-reached", &regions, &seqs)
        }
        DataError::ImpossibleConcern { regions, .. } => {
            coded("impossible-concern", &[], &[*regions as u64])
        }
        DataError::ConcernNotMet { dot, seen_by, .. } => coded(
            "concern-not-met",
            &Vec::from_iter(seen_by),
            &[dot.replica.0, dot.seq],
        ),
        DataError::NoAccess { refusal, operation } => coded(
            "no-access",
            &[&refusal.reason.to_string(), &refusal.detail],
            &Vec::from_iter(operation.map(|place| place as u64)),
        ),
        DataError::Unanswered => coded("unanswered", &[], &[]),
        DataError::Recovering => encode_rejection(&Rejection::Joining),
        DataError::NoLeader | DataError::LeaderOutdated | DataError::Lagging => {
            encode_write_error(&WriteError::NoLeader)
        }
        DataError::Memory(crate::memory::MemoryError::Busy) => {
            encode_write_error(&WriteError::Overloaded)
        }
        DataError::Memory(error) => encode_rejection(&Rejection::TooLarge(error.to_string())),
        DataError::FunctionsBusy => encode_write_error(&WriteError::Overloaded),
        // Errors of reads: a commit does not end in them.
        DataError::UnknownCollection(_)
        | DataError::NoDatabase
        | DataError::AnswerTooLarge { .. }
        | DataError::TooManyFollowers
        | DataError::CursorExpired
        | DataError::NotMerged
        | DataError::EndedEarly
        | DataError::Storage(_) => encode_write_error(&WriteError::Failed(error.to_string())),
    }
}

fn decode_error(error: &ErrorPb, write: &Write) -> Option<DataError> {
    let (concern, within) = (write.concern, write.within);
    Some(match (&*error.code, &*error.texts, &*error.numbers) {
        ("not-reached", regions, seqs) => DataError::NotReached {
            missing: regions.iter().cloned().zip(seqs.iter().copied()).collect(),
            within,
        },
        ("impossible-concern", _, &[regions]) => DataError::ImpossibleConcern {
            concern,
            regions: regions.try_into().ok()?,
        },
        ("concern-not-met", seen_by, &[replica, seq]) => DataError::ConcernNotMet {
            dot: dot(replica, seq),
            concern,
            within,
            seen_by: seen_by.to_vec(),
        },
        ("no-access", [reason, detail], operation) => DataError::NoAccess {
            refusal: atoll_node_access::NoAccess::new(reason.parse().ok()?, detail),
            operation: operation.first().and_then(|&place| place.try_into().ok()),
        },
        ("unanswered", ..) => DataError::Unanswered,
        _ => decode_write_error(error)?.into(),
    })
}

fn encode_write_error(error: &WriteError) -> ErrorPb {
    match error {
        WriteError::Rejected(rejection) => encode_rejection(rejection),
        WriteError::ReadOnly { to } => coded("read-only", &[to], &[]),
        WriteError::Behind { missing } => coded("behind", &[], &[*missing]),
        WriteError::ClockSkew { offset, ahead } => coded(
            "clock-skew",
            &[],
            &[nanoseconds(*offset), u64::from(*ahead)],
        ),
        // 0.3.0 ignores the text, and reports the same reason.
        WriteError::ClockUnconfirmed => coded("clock-skew", &[&"unconfirmed".to_owned()], &[0, 1]),
        WriteError::DiskFull(why) => coded("disk-full", &[why], &[]),
        WriteError::Draining => coded("draining", &[], &[]),
        WriteError::NoLeader | WriteError::DiskStalled => coded("no-leader", &[], &[]),
        WriteError::LeaderLost => coded("leader-lost", &[], &[]),
        WriteError::Undecided => coded("undecided", &[], &[]),
        WriteError::Overloaded => coded("overloaded", &[], &[]),
        WriteError::Stopped => coded("stopped", &[], &[]),
        WriteError::Failed(why) => coded("failed", &[why], &[]),
    }
}

fn decode_write_error(error: &ErrorPb) -> Option<WriteError> {
    Some(match (&*error.code, &*error.texts, &*error.numbers) {
        ("read-only", [to], _) => WriteError::ReadOnly { to: to.clone() },
        ("behind", _, &[missing]) => WriteError::Behind { missing },
        ("clock-skew", [_], _) => WriteError::ClockUnconfirmed,
        ("clock-skew", _, &[offset_ns, ahead]) => WriteError::ClockSkew {
            offset: Duration::from_nanos(offset_ns),
            ahead: ahead != 0,
        },
        ("disk-full", [why], _) => WriteError::DiskFull(why.clone()),
        ("draining", ..) => WriteError::Draining,
        ("no-leader", ..) => WriteError::NoLeader,
        ("leader-lost", ..) => WriteError::LeaderLost,
        ("undecided", ..) => WriteError::Undecided,
        ("overloaded", ..) => WriteError::Overloaded,
        ("stopped", ..) => WriteError::Stopped,
        ("failed", [why], _) => WriteError::Failed(why.clone()),
        _ => decode_rejection(error)?.into(),
    })
}

fn encode_rejection(rejection: &Rejection) -> ErrorPb {
    match rejection {
        Rejection::UnknownCollection(name) => coded("unknown-collection", &[name], &[]),
        Rejection::TypeMismatch(why) => coded("type-mismatch", &[why], &[]),
        Rejection::InvalidValue(why) => coded("invalid-value", &[why], &[]),
        Rejection::TooLarge(why) => coded("too-large", &[why], &[]),
        Rejection::PreconditionFailed(why) => coded("precondition-failed", &[why], &[]),
        // Earlier versions pass over the number.
        Rejection::Of { operation, cause } => ErrorPb {
            numbers: vec![*operation as u64],
            ..encode_rejection(cause)
        },
        Rejection::NeedsMemory(_) => coded("too-large", &[&rejection.to_string()], &[]),
        Rejection::NoTimeLeft => coded("no-time-left", &[], &[]),
        Rejection::Joining => coded("joining", &[], &[]),
        Rejection::Leaving => coded("leaving", &[], &[]),
        Rejection::Retired => coded("retired", &[], &[]),
        Rejection::RolledBack(RolledBack { has, held }) => {
            coded("rolled-back", &[], &[*has, *held])
        }
        Rejection::IdempotencyKeyReused(key) => coded("key-reused", &[key], &[]),
        Rejection::Rule {
            refusal,
            detail,
            operation,
            unique_field,
        } => {
            let numbers = [*refusal as u64]
                .into_iter()
                .chain(operation.map(|n| n as u64));
            ErrorPb {
                unique_field: unique_field.clone(),
                ..coded("rule", &[detail], &Vec::from_iter(numbers))
            }
        }
    }
}

fn decode_rejection(error: &ErrorPb) -> Option<Rejection> {
    Some(match (&*error.code, &*error.texts, &*error.numbers) {
        ("invalid-value" | "precondition-failed", _, &[operation]) => {
            let cause = ErrorPb {
                numbers: Vec::new(),
                ..error.clone()
            };
            decode_rejection(&cause)?.of(operation.try_into().ok()?)
        }
        ("unknown-collection", [name], _) => Rejection::UnknownCollection(name.clone()),
        ("type-mismatch", [why], _) => Rejection::TypeMismatch(why.clone()),
        ("invalid-value", [why], _) => Rejection::InvalidValue(why.clone()),
        ("too-large", [why], _) => Rejection::TooLarge(why.clone()),
        ("precondition-failed", [why], _) => Rejection::PreconditionFailed(why.clone()),
        ("no-time-left", ..) => Rejection::NoTimeLeft,
        ("joining", ..) => Rejection::Joining,
        ("leaving", ..) => Rejection::Leaving,
        ("retired", ..) => Rejection::Retired,
        ("rolled-back", _, &[has, held]) => RolledBack { has, held }.into(),
        ("key-reused", [key], _) => Rejection::IdempotencyKeyReused(key.clone()),
        ("rule", [detail], [number, operation @ ..]) => {
            let refusal = Refusal::ALL
                .into_iter()
                .find(|refusal| *refusal as u64 == *number)?;
            Rejection::Rule {
                refusal,
                detail: detail.clone(),
                operation: operation.first().and_then(|&n| n.try_into().ok()),
                unique_field: error.unique_field.clone(),
            }
        }
        _ => return None,
    })
}

fn dot(replica: u64, seq: u64) -> Dot {
    Dot {
        replica: ReplicaId(replica),
        seq,
    }
}

fn nanoseconds(duration: Duration) -> u64 {
    duration.as_nanos().try_into().unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;
