//! Adds crash loops to a store's diagnosis. While a pod is backing off, only Kubernetes knows why its node is unreachable.

use atoll_api::diagnosis::{self, CRASH_LOOP};
use atoll_api::http::{Overview, RegionOverview};

use crate::observe::{Answer, Fate, Observed, PodSeen};

/// Returns an overview even if no region responds, provided that one is in a crash loop.
pub(crate) fn add_to(mut overview: Option<Overview>, observed: &Observed) -> Option<Overview> {
    for (name, seen) in &observed.regions {
        let mut pods = seen.objects.iter().flat_map(|objects| &objects.pods);
        let error = match &seen.answer {
            Answer::Silent(error) if error.contains(CRASH_LOOP) => Some(error.clone()),
            _ => pods.find_map(report),
        };
        if error.is_none() {
            continue;
        }
        let (whole, region) = (overview.get_or_insert_default(), name.to_string());
        match whole
            .regions
            .iter_mut()
            .find(|known| known.region == region)
        {
            Some(known) => known.error = error,
            None => whole.regions.push(RegionOverview {
                region,
                error,
                ..RegionOverview::default()
            }),
        }
        whole.findings = diagnosis::diagnose(whole);
    }
    overview
}

fn report(pod: &PodSeen) -> Option<String> {
    let is_backing_off = pod.trouble.as_ref()?.starts_with("CrashLoopBackOff");
    let lacked_memory = pod
        .fates
        .iter()
        .any(|fate| matches!(fate, Fate::OutOfMemory(_)));
    (is_backing_off && lacked_memory).then(|| {
        format!(
            "node {} {CRASH_LOOP}: it exceeds its memory limit",
            pod.ordinal
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_kill_is_no_crash_loop() {
        let mut pod = PodSeen {
            fates: vec![Fate::OutOfMemory(String::new())],
            ..PodSeen::default()
        };
        assert_eq!(report(&pod), None);
        pod.trouble = Some("CrashLoopBackOff: back-off 40s".into());
        assert!(report(&pod).is_some_and(|report| report.contains(CRASH_LOOP)));
    }
}
