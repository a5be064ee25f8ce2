//! Settings that reach a region by its admin API. In a node's file they would keep an older version from starting.

use atoll_api::http::{JobOptions, RegionSettings};
use atoll_api::manifest::DeclaredRegion;

use super::{Chore, World};
use crate::observe::ARCHIVES_FROM_LEVEL;

/// Tells a region its settings when it has others. One that reports none runs a version that takes none.
pub(super) fn declaring(world: &World<'_>, region: &DeclaredRegion) -> Option<Chore> {
    let said = world.seen(&region.name)?.said()?;
    let declared = world.declared.update.rollback_window;
    let mut settings = declared.map_or_else(
        RegionSettings::default,
        RegionSettings::with_rollback_window,
    );
    let mut differs = said.rollback_window? != settings.rollback_window;
    if let Some(retention) = said.retention {
        settings = settings.with_retention_of(&world.declared.manifest);
        differs |= retention != settings.retention();
    }
    if let Some(origins) = &said.browser_origins {
        settings
            .browser_origins
            .clone_from(&world.declared.manifest.browser_origins);
        differs |= *origins != settings.browser_origins;
    }
    if said.newest_level >= ARCHIVES_FROM_LEVEL {
        settings.backup.clone_from(&world.declared.manifest.backup);
        differs |= said.backup.as_ref().map(|backup| &backup.settings) != settings.backup.as_ref();
    }
    // Any node may get the request, and an older one refuses this field.
    if said.level >= JobOptions::LEVEL {
        settings.backup_policy = world.declared.manifest.backup_policy.clone();
        differs |= (said.backup_policy.as_ref()).is_some_and(|has| *has != settings.backup_policy);
    }
    if said.level >= RegionSettings::BANDWIDTH_LIMIT_LEVEL {
        settings.bandwidth_limit = world.declared.manifest.objectives.bandwidth_limit;
        differs |= said.bandwidth_limit != settings.bandwidth_limit;
    }
    differs.then(|| Chore::PutSettings {
        region: region.name.clone(),
        settings: Box::new(settings),
    })
}

#[cfg(test)]
mod tests {
    use super::super::scenarios::{STORE, at_rest, declared, world};
    use super::super::{Chore, plan};

    /// What is sent when `eu` has this window, and `us` runs the first release.
    fn sent(strategy: &str, has: &str) -> Vec<String> {
        let store = STORE.replace(
            "  template:",
            &format!("  updateStrategy: {{ {strategy} }}\n  template:"),
        );
        let has = format!("isConverged: true\n      rollbackWindow: {has}");
        let seen = at_rest().replacen("isConverged: true", &has, 1);
        let chores = plan(&declared(&store), &world(&seen)).chores.into_iter();
        let sent = chores.filter_map(|chore| match chore {
            Chore::PutSettings { region, settings } => {
                Some(format!("{region} {}", settings.rollback_window))
            }
            _ => None,
        });
        sent.collect()
    }

    #[test]
    fn the_retention_is_sent_to_regions_that_report_another_one() {
        let has = |max_age| {
            format!("1h\n      retention: {{ changes: 1h, maxAge: {max_age}, catchUpRate: 50Mi }}")
        };
        assert_eq!(sent("", &has("48h")), ["eu 1h"]);
        assert!(sent("", &has("72h")).is_empty());
    }

    #[test]
    fn origins_are_sent_only_to_regions_that_know_them() {
        assert_eq!(
            sent("", "1h\n      browserOrigins: ['https://old.example.org']"),
            ["eu 1h"]
        );
        assert!(sent("", "1h\n      browserOrigins: []").is_empty());
    }

    #[test]
    fn the_backup_policy_waits_until_no_node_is_older() {
        let policy = "backupPolicy: { encrypted: true }";
        let has = |level| format!("1h\n      newestLevel: 8\n      level: {level}\n      {policy}");
        assert!(sent("", &has(7)).is_empty());
        assert_eq!(sent("", &has(8)), ["eu 1h"]);
    }

    #[test]
    fn the_window_is_sent_to_regions_that_report_another_one() {
        assert_eq!(sent("rollbackWindow: 24h", "1h"), ["eu 24h"]);
        assert_eq!(sent("", "24h"), ["eu 1h"]);
        assert!(sent("rollbackWindow: 60m", "1h").is_empty());
    }

    #[test]
    fn the_bandwidth_limit_is_set_and_removed_once_no_node_is_older() {
        for (objectives, level, reported, expected) in [
            ("bandwidthLimit: 1Mi", 9, "null", None),
            ("bandwidthLimit: 1Mi", 10, "null", Some(true)),
            ("bandwidthLimit: 1Mi", 10, "1Mi", None),
            ("", 10, "1Mi", Some(false)),
        ] {
            let spec = format!("  objectives: {{ {objectives} }}\n  template:");
            let store = STORE.replace("  template:", &spec);
            let report = format!(
                "isConverged: true\n      rollbackWindow: 1h\n      level: {level}\n      bandwidthLimit: {reported}"
            );
            let seen = at_rest().replacen("isConverged: true", &report, 1);
            let mut chores = plan(&declared(&store), &world(&seen)).chores.into_iter();
            let sends_limit = chores.find_map(|chore| match chore {
                Chore::PutSettings { settings, .. } => Some(settings.bandwidth_limit.is_some()),
                _ => None,
            });
            assert_eq!(sends_limit, expected, "{objectives} {level} {reported}");
        }
    }
}
