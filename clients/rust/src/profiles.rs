//! The profiles of the command `safefile`, in `config.yaml`.

use std::collections::BTreeMap;
use std::io;
use std::path::{Component, Path, PathBuf};

use yaml_rust2::{Yaml, YamlLoader};

use crate::{Error, Result, text_file};

const SETTINGS: &str = "addresses, serverName, ca, certificate, key, tokenFile, tokenCommand";

/// Where the service is, and who the caller is.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Profile {
    pub(crate) addresses: Option<Vec<String>>,
    pub(crate) server_name: Option<String>,
    pub(crate) ca: Option<PathBuf>,
    pub(crate) certificate: Option<PathBuf>,
    pub(crate) key: Option<PathBuf>,
    pub(crate) token_file: Option<PathBuf>,
    pub(crate) token_command: Option<Vec<String>>,
}

impl Profile {
    /// Adds what this one lacks. A certificate keeps its own key, and a token excludes another one.
    pub(crate) fn filled(mut self, lower: Profile) -> Profile {
        if self.certificate.is_none() && self.key.is_none() {
            (self.certificate, self.key) = (lower.certificate, lower.key);
        }
        if self.token_file.is_none() && self.token_command.is_none() {
            (self.token_file, self.token_command) = (lower.token_file, lower.token_command);
        }
        self.addresses = self.addresses.or(lower.addresses);
        self.server_name = self.server_name.or(lower.server_name);
        self.ca = self.ca.or(lower.ca);
        self
    }
}

/// The file is read when a profile is asked for.
pub(crate) struct Profiles {
    pub(crate) file: PathBuf,
}

struct Document {
    usual: Option<String>,
    profiles: BTreeMap<String, Yaml>,
}

impl Profiles {
    pub(crate) fn named(&self, name: &str) -> Result<Profile> {
        let document = self.read()?.ok_or_else(|| self.refusal("does not exist, so there are no profiles"))?;
        self.profile(&document, name)
    }

    /// The profile that the file itself names. Empty when it names none, or when there is no file.
    pub(crate) fn usual(&self) -> Result<Profile> {
        let Some(document) = self.read()? else { return Ok(Profile::default()) };
        document.usual.as_ref().map_or(Ok(Profile::default()), |name| self.profile(&document, name))
    }

    fn read(&self) -> Result<Option<Document>> {
        let text = match text_file::read(&self.file) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(self.refusal(&format!("cannot be read: {error}"))),
        };
        let all = YamlLoader::load_from_str(&text).map_err(|error| self.refusal(&format!("is no YAML: {error}")))?;
        let top = if let [only] = &all[..] { map_of(only) } else { None };
        let mut document = Document { usual: None, profiles: BTreeMap::new() };
        for (key, value) in top.ok_or_else(|| self.refusal("must hold `profiles`"))? {
            match (key.as_str(), value) {
                ("profile", Yaml::String(name)) => document.usual = Some(name),
                ("profile", _) => return Err(self.refusal("must have a name as `profile`")),
                ("profiles", value) => {
                    document.profiles = map_of(&value).ok_or_else(|| self.refusal("must have a map as `profiles`"))?;
                }
                _ => return Err(self.refusal(&format!("has {key:?} beside `profile` and `profiles`"))),
            }
        }
        Ok(Some(document))
    }

    fn profile(&self, Document { profiles, .. }: &Document, name: &str) -> Result<Profile> {
        let Some(found) = profiles.get(name) else {
            let names: Vec<_> = profiles.keys().map(String::as_str).collect();
            let names = if names.is_empty() { "none".into() } else { names.join(", ") };
            return Err(self.refusal(&format!("has no profile {name:?}, only: {names}")));
        };
        let settings = map_of(found).ok_or_else(|| self.refusal(&format!("has no settings in profile {name:?}")))?;
        let mut profile = Profile::default();
        for (setting, value) in &settings {
            let wrong = |kind| self.refusal(&format!("must have {kind} as {setting} of profile {name:?}"));
            let text = || text_of(value).ok_or_else(|| wrong("a text"));
            let list = || list_of(value).ok_or_else(|| wrong("a list of texts"));
            let file = || text().map(|name| self.beside(&name));
            match setting.as_str() {
                "addresses" => profile.addresses = Some(list()?),
                "serverName" => profile.server_name = Some(text()?),
                "ca" => profile.ca = Some(file()?),
                "certificate" => profile.certificate = Some(file()?),
                "key" => profile.key = Some(file()?),
                "tokenFile" => profile.token_file = Some(file()?),
                "tokenCommand" => profile.token_command = Some(list()?),
                _ => return Err(self.refusal(&format!("has {setting:?} in profile {name:?}; known are {SETTINGS}"))),
            }
        }
        Ok(profile)
    }

    /// Names of files are relative to the folder of the configuration. As in the command, ".." ignores links.
    fn beside(&self, name: &str) -> PathBuf {
        let mut path = PathBuf::new();
        for component in self.file.parent().unwrap_or(Path::new("")).join(name).components() {
            if component == Component::ParentDir {
                path.pop();
            } else {
                path.push(component);
            }
        }
        path
    }

    fn refusal(&self, problem: &str) -> Error {
        Error::Configuration(format!("{} {problem}", self.file.display()))
    }
}

fn map_of(value: &Yaml) -> Option<BTreeMap<String, Yaml>> {
    let name_of = |key: &Yaml| match key {
        Yaml::String(name) | Yaml::Real(name) => Some(name.clone()),
        Yaml::Integer(number) => Some(number.to_string()),
        Yaml::Boolean(truth) => Some(truth.to_string()),
        _ => None,
    };
    value.as_hash()?.iter().map(|(key, value)| Some((name_of(key)?, value.clone()))).collect()
}

fn text_of(value: &Yaml) -> Option<String> {
    value.as_str().filter(|text| !text.is_empty()).map(Into::into)
}

fn list_of(value: &Yaml) -> Option<Vec<String>> {
    value.as_vec().filter(|list| !list.is_empty())?.iter().map(text_of).collect()
}
