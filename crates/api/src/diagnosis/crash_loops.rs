//! Nodes that die again after each start. Their data is intact, so no remedy may discard it.

use crate::http::Overview;

use super::{Found, Kind, Subject};

/// Identifies a crash loop in a region's error. Older versions relay that text unchanged, so the phrase must not change.
#[doc(hidden)]
pub const CRASH_LOOP: &str = "is in a crash loop";

pub(super) fn look(overview: &Overview) -> Vec<Found> {
    let found = overview.regions.iter().filter_map(|region| {
        let report = region.error.clone().filter(|error| error.contains(CRASH_LOOP))?;
        let name = &region.region;
        let summary = format!("a node of {name} dies again after each start");
        let found = Found::new(Kind::CrashLoop, Subject::Regions(vec![name.clone()]), summary)
            .seen([report])
            .remedy("double the memory limit (`template.resources.limits.memory`) in all regions, since each applies the same writes")
            .remedy("keep the node's volume, and do not remove the region: its log has acknowledged writes");
        Some(found)
    });
    found.collect()
}

#[cfg(test)]
mod tests {
    use super::super::{explain, together};
    use super::*;
    use crate::http::RegionOverview;

    #[test]
    fn a_crash_loop_replaces_the_advice_to_remove_the_region() {
        let view = |error: String| Overview {
            regions: vec![RegionOverview {
                region: "eu".into(),
                error: Some(error),
                ..RegionOverview::default()
            }],
            ..Overview::default()
        };
        let views = [
            "connection refused".to_owned(),
            format!("eu-0 {CRASH_LOOP}"),
        ];
        let overview = together(views.map(view).into(), &[], &[]);
        assert_eq!(overview.findings[0].name, "CrashLoop");
        let mut found = look(&overview);
        let silent = Found::new(Kind::RegionSilent, found[0].subject.clone(), "unreachable");
        found.push(silent.remedy("--force"));
        assert!(!format!("{:?}", explain::grouped(found)).contains("--force"));
    }
}
