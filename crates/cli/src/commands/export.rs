//! `atoll export`: writes a collection's keys to a file.

use std::path::PathBuf;

use clap::Args;

use crate::failure::Failure;
use crate::output;
use crate::target::TargetArguments;
use crate::transfer::export::Export;
use crate::wording;

#[derive(Args, Debug)]
pub(crate) struct ExportCommand {
    /// Collection name
    collection: String,
    /// Output file. Default: standard output. The format is NDJSON unless the name ends in .csv or .tsv; add .gz to
    /// compress. Data goes to FILE.part until the export is complete, and an interrupted export resumes from that file
    file: Option<PathBuf>,
    /// Export only keys with this prefix
    #[arg(long)]
    prefix: Option<String>,
    /// Start at this key (inclusive)
    #[arg(long, value_name = "KEY")]
    start: Option<String>,
    /// Include soft-deleted Documents, which an import recreates as soft-deleted
    #[arg(long)]
    deleted: bool,
    /// Number of keys to fetch per request
    #[arg(long, value_name = "NUMBER", default_value = "1000", value_parser = clap::value_parser!(u16).range(1..=10_000))]
    page: u16,
}

impl ExportCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let file = self.file.filter(|file| file.as_os_str() != "-");
        let export = Export {
            collection: self.collection,
            file: file.clone(),
            prefix: self.prefix,
            start: self.start,
            with_deleted: self.deleted,
            page_keys: usize::from(self.page),
        };
        let exported = export.run(&target.client().await?).await?;
        if exported.unresolved > 0 {
            let keys = wording::counted(exported.unresolved, "key has", "keys have");
            output::note(&format!(
                "{keys} several siblings. An import writes their values as concurrent versions again."
            ));
        }
        let written = wording::counted(exported.written, "key", "keys");
        let told = match exported.kept {
            0 => format!("{written} written"),
            kept => format!(
                "{written} written, in addition to {} from the interrupted export",
                wording::count(kept)
            ),
        };
        match file {
            Some(_) => output::show(target.format(), &exported, |_| told),
            None => {
                output::note(&told);
                Ok(())
            }
        }
    }
}
