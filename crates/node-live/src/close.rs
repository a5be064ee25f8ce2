//! Why a connection ends. After a code from 4400 to 4499, y-websocket does not connect again by itself.

use tokio_tungstenite::tungstenite::protocol::CloseFrame;

use atoll_api::http::Reason;
use atoll_core::intent::Rejection;

use atoll_node_data::DataError;
use atoll_node_data::WriteError;
use atoll_node_data::yjs::lib0::Malformed;
use atoll_node_http::Refused;

/// What a close frame has room for.
const REASON_BYTES_MAX: usize = 123;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Code {
    NoWebSocket = 1002,
    NotBinary = 1003,
    Silent = 1008,
    TooLarge = 1009,
    Failed = 1011,
    Restart = 1012,
    Busy = 1013,
    Expired = 3000,
    Malformed = 4400,
    Unauthorized = 4401,
    Forbidden = 4403,
    NotFound = 4404,
    IdTaken = 4409,
    Deleted = 4410,
}

#[derive(Debug, Clone)]
pub(super) struct Close {
    pub(super) code: Code,
    pub(super) reason: String,
    /// Whether it is for want of a right.
    is_of_rights: bool,
}

impl Code {
    pub(super) fn because(self, reason: impl Into<String>) -> Close {
        Close {
            code: self,
            reason: reason.into(),
            is_of_rights: false,
        }
    }
}

impl Close {
    /// Whether other texts on the same connection can go on.
    pub(super) fn is_of_one_text(&self) -> bool {
        matches!(self.code, Code::TooLarge | Code::IdTaken | Code::Deleted) || self.is_of_rights
    }

    pub(super) fn frame(&self) -> CloseFrame {
        let reason = &self.reason[..self.reason.floor_char_boundary(REASON_BYTES_MAX)];
        CloseFrame {
            code: (self.code as u16).into(),
            reason: reason.into(),
        }
    }
}

impl From<Malformed> for Close {
    fn from(Malformed(why): Malformed) -> Close {
        Code::Malformed.because(format!("invalid Yjs message: {why}"))
    }
}

impl From<DataError> for Close {
    fn from(error: DataError) -> Close {
        match error {
            DataError::Write(WriteError::Rejected(Rejection::Of { cause, .. })) => {
                DataError::from(*cause).into()
            }
            DataError::Write(WriteError::Rejected(Rejection::PreconditionFailed(why))) => {
                Code::Deleted.because(why)
            }
            DataError::NoAccess { refusal, .. } if refusal.is_expired => Close {
                is_of_rights: true,
                ..Code::Expired.because(refusal.detail)
            },
            error => Refused::from(error).into(),
        }
    }
}

impl From<Refused> for Close {
    fn from(Refused(problem): Refused) -> Close {
        let code = match problem.reason() {
            Some(Reason::UnknownCollection | Reason::TypeMismatch) => Code::NotFound,
            Some(Reason::InvalidKey | Reason::InvalidValue) => Code::Malformed,
            Some(Reason::Unauthorized) => Code::Unauthorized,
            Some(Reason::WrongState | Reason::Forbidden) => Code::Forbidden,
            Some(Reason::TooLarge) => Code::TooLarge,
            Some(Reason::Overloaded | Reason::TooManyRequests) => Code::Busy,
            Some(Reason::NoLeader | Reason::Joining | Reason::Draining | Reason::RolledBack) => {
                Code::Restart
            }
            _ => Code::Failed,
        };
        Close {
            is_of_rights: matches!(problem.status, 401 | 403),
            ..code.because(problem.detail)
        }
    }
}
