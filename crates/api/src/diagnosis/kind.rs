//! Kinds of findings, worst first.

use std::fmt;

macro_rules! kinds {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A kind of finding. Words are never renamed; new ones may come. The order is that in which findings are shown.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Kind {
            $($(#[$doc])* $name,)*
        }

        impl Kind {
            /// All kinds, worst first.
            pub const ALL: &'static [Kind] = &[$(Kind::$name,)*];

            /// The word; its runbook has the same name.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Kind::$name => stringify!($name),)*
                }
            }
        }
    };
}

kinds! {
    /// Two sides of a cut have removed each other.
    TwoStores,
    /// A node dies again after each start, usually for lack of memory.
    CrashLoop,
    /// A region that leaves waits for one that does not answer.
    CannotLeave,
    /// A region that joins waits for one that does not answer.
    JoinWaits,
    /// A node shows a certificate of a CA that the others do not trust.
    UnknownCa,
    /// At a region's address another one answers.
    WrongEndpoint,
    /// Most nodes of a region have lost their data: it cannot go on.
    MajorityLost,
    /// A volume that a node waits for is not there.
    VolumePending,
    /// A node's disk does not complete syncs.
    DiskStalled,
    /// A region has no leader: it takes no writes.
    LeaderMissing,
    /// No node of a region answers, and no other region hears it.
    RegionSilent,
    /// No region reports its status, or one region does not although its links are up.
    HealthUnknown,
    /// A region was removed in its absence, and is still declared.
    RegionLetGo,
    /// A home region of a collection has failed, or none is a member: its keys reject writes.
    HomeAway,
    /// No region hears a majority: what the majority writes takes no writes.
    NoMajority,
    /// A region's data was put back to an older state: it takes no writes.
    RolledBack,
    /// A region's clock is off: it takes no writes.
    ClockSkew,
    /// A table file is damaged, and nobody can replace the data.
    FileDamaged,
    /// Nodes with the same entries have different data.
    RegionsDiffer,
    /// A disk is nearly full.
    DiskFilling,
    /// Regions are up and do not hear of others.
    RegionsCutOff,
    /// A region takes no writes for another reason.
    WritesStopped,
    /// A node's disk completes syncs so slowly that writes can time out.
    DiskSlow,
    /// A link is up, but has too little bandwidth for the write rate.
    LinkTooSlow,
    /// A region is reachable, but cannot take part in cross-region consensus.
    ConsensusStalled,
    /// A link stopped at an entry that cannot be read.
    EntryQuarantined,
    /// A node of a region that goes on does not answer.
    NodeDown,
    /// Regions have declared a collection differently.
    CollectionsDiffer,
    /// A value breaks a constraint.
    ConstraintBroken,
    /// A Counter is below its minimum.
    StockNegative,
    /// Stock cannot be sold while a region is unreachable.
    StockStranded,
    /// Nothing comes over a link.
    LinkDown,
    /// A person paused a link.
    LinkPaused,
    /// A link lags more than the store is to.
    LagAboveObjective,
    /// The archive has no writer, cannot be written, has not caught up, or has lost objects.
    BackupBehind,
    /// A certificate is nearly over.
    CertificateExpiring,
    /// A node goes on with its old certificate: the new files cannot be used.
    CertificateUnused,
    /// A collection conflicts far more often than usual.
    ConflictRateJump,
    /// No collector takes the telemetry.
    TelemetryDropped,
    /// Regions have changed a user, a password or an issuer at once, and nothing else is found.
    UsersDiffer,
    /// A node's work in the background keeps failing, and nothing else is found.
    ChoreFailing,
    /// Two sources of identities share per-user keys.
    SubjectsOverlap,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
