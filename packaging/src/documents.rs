//! Makes the documents that accompany the programs: manual pages, completions, licences, alerts.

use crate::Result;
use crate::dependencies::Dependency;
use crate::licences;
use crate::release::Release;
use crate::target::Target;
use clap::Command;
use clap_complete::Shell;
use clap_mangen::Man;

/// The documents. Each kind of package puts them into folders of its own.
pub(crate) struct Documents {
    /// Manual pages of section 1 by their file names.
    pub(crate) manuals: Vec<(String, Vec<u8>)>,
    pub(crate) completions: Vec<Completion>,
    /// Licence texts and notices by their file names.
    pub(crate) licences: Vec<(&'static str, Vec<u8>)>,
    /// Alert rules and dashboard by their file names.
    pub(crate) monitoring: Vec<(&'static str, Vec<u8>)>,
}

/// A script by which a shell completes a program's arguments.
pub(crate) struct Completion {
    pub(crate) shell: Shell,
    /// The name that the shell expects.
    pub(crate) file_name: String,
    pub(crate) script: Vec<u8>,
}

impl Documents {
    pub(crate) fn make(
        release: &Release,
        target: &Target,
        dependencies: &[Dependency],
    ) -> Result<Self> {
        let mut documents = Self {
            manuals: Vec::new(),
            completions: Vec::new(),
            licences: vec![
                ("LICENSE-APACHE", release.file("LICENSE-APACHE")?),
                ("LICENSE-MIT", release.file("LICENSE-MIT")?),
                (
                    "THIRD-PARTY.txt",
                    licences::third_party(release, target, dependencies)?.into_bytes(),
                ),
                ("RUST-STANDARD-LIBRARY.html", licences::standard_library()?),
            ],
            monitoring: vec![
                ("alerts.yml", release.file("packaging/monitoring/alerts.yml")?),
                ("dashboard.json", release.file("packaging/monitoring/dashboard.json")?),
            ],
        };
        for definition in [ticketing_server::definition(), ticketing_cli::definition()] {
            documents.add_manuals(definition.clone())?;
            documents.add_completions(definition);
        }
        Ok(documents)
    }

    /// Adds one page for the program and one for each of its commands.
    fn add_manuals(&mut self, program: Command) -> Result {
        let mut program = program.disable_help_subcommand(true);
        program.build();
        self.add_manual(&program)
    }

    fn add_manual(&mut self, command: &Command) -> Result {
        let page = Man::new(command.clone());
        let name = page.get_filename();
        let mut text = Vec::new();
        page.render(&mut text).map_err(|error| format!("manual page {name}: {error}"))?;
        self.manuals.push((name, text));
        command.get_subcommands().try_for_each(|command| self.add_manual(command))
    }

    fn add_completions(&mut self, program: Command) {
        let name = program.get_name().to_owned();
        for shell in [Shell::Bash, Shell::Fish, Shell::Zsh] {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut program.clone(), &name, &mut script);
            let file_name = match shell {
                Shell::Fish => format!("{name}.fish"),
                Shell::Zsh => format!("_{name}"),
                _ => name.clone(),
            };
            self.completions.push(Completion { shell, file_name, script });
        }
    }
}
