//! A client with the address and the credentials that the command `safefile` would use.

use std::collections::HashMap;
use std::ffi::{OsStr, OsString};
use std::path::{self, PathBuf};
use std::{env, io};

use tokio::task::spawn_blocking;

use crate::profiles::{Profile, Profiles};
use crate::token_command::TokenCommand;
use crate::{Access, Client, ClientOptions, Error, Result, Token, text_file};

const VARIABLES: [&str; 3] = ["SAFEFILE_ADDRESS", "SAFEFILE_PROFILE", "SAFEFILE_TOKEN_FILE"];

impl Client {
    /// Makes a client as the command `safefile` does. The profile named here comes first; then `SAFEFILE_ADDRESS`,
    /// `SAFEFILE_TOKEN_FILE` and `SAFEFILE_PROFILE`; then the profile that `~/.config/safefile/config.yaml` names
    /// itself. Nothing is taken from behind the place that has the address. Without any, it is `127.0.0.1:7420`.
    ///
    /// A `tokenCommand` runs now, and again when the service refuses its token.
    pub async fn from_environment(profile: Option<&str>) -> Result<Self> {
        Client::from_environment_with(profile, ClientOptions::default()).await
    }

    /// Like [`from_environment`](Self::from_environment), with other limits. The addresses of `options` are not used.
    pub async fn from_environment_with(profile: Option<&str>, options: ClientOptions) -> Result<Self> {
        let profile = Environment(env::vars_os().collect()).profile(profile)?;
        Client::from_profile(profile, options).await
    }

    pub(crate) async fn from_profile(profile: Profile, options: ClientOptions) -> Result<Self> {
        let Profile { addresses, server_name, ca, certificate, key, token_file, token_command } = profile;
        let token = match (token_file, token_command) {
            (Some(file), _) => Some(Token::from_fn(move || token_in(file.clone()))),
            (None, Some(words)) => Some(Token::of_command(TokenCommand::start(words).await?)),
            (None, None) => None,
        };
        let addresses = addresses.map_or(ClientOptions::default().addresses, without_schemes);
        Client::with_access(ClientOptions { addresses, ..options }, Access { ca, certificate, key, server_name, token })
    }
}

/// The variables of the process.
pub(crate) struct Environment(pub(crate) HashMap<OsString, OsString>);

impl Environment {
    /// Stops at the place that has the address, so no credentials go to an address for which they were not meant.
    pub(crate) fn profile(&self, name: Option<&str>) -> Result<Profile> {
        let named = |name: Option<&str>| name.map_or(Ok(Profile::default()), |name| self.profiles()?.named(name));
        let given = named(name)?;
        if given.addresses.is_some() {
            return Ok(given);
        }
        // Taken for unset, an empty variable would send the calls to another replica, or as another caller.
        if let Some(empty) = VARIABLES.iter().find(|name| self.get(name).is_some_and(OsStr::is_empty)) {
            return Err(Error::Configuration(format!("{empty} is empty: give it a value, or unset it")));
        }
        let in_variables = Profile {
            addresses: self.text("SAFEFILE_ADDRESS")?.map(|text| text.split(',').map(Into::into).collect()),
            token_file: self.get("SAFEFILE_TOKEN_FILE").map(Into::into),
            ..Default::default()
        };
        let found = given.filled(in_variables).filled(named(self.text("SAFEFILE_PROFILE")?)?);
        if found.addresses.is_some() { Ok(found) } else { Ok(found.filled(self.profiles()?.usual()?)) }
    }

    fn profiles(&self) -> Result<Profiles> {
        let configured = self.get("XDG_CONFIG_HOME").map(PathBuf::from).filter(|folder| folder.is_absolute());
        let home = || self.get("HOME").filter(|home| !home.is_empty()).map(PathBuf::from).or_else(env::home_dir);
        let base = configured.or_else(|| path::absolute(home()?.join(".config")).ok());
        let base = base.ok_or_else(|| Error::Configuration("no folder for profiles is known: set HOME".into()))?;
        Ok(Profiles { file: base.join("safefile").join("config.yaml") })
    }

    fn get(&self, name: &str) -> Option<&OsStr> {
        self.0.get(OsStr::new(name)).map(OsString::as_os_str)
    }

    fn text(&self, name: &str) -> Result<Option<&str>> {
        let not_text = || Error::Configuration(format!("{name} is not UTF-8"));
        self.get(name).map(|value| value.to_str().ok_or_else(not_text)).transpose()
    }
}

/// The command also takes gRPC's lists, such as `ipv4:10.0.0.1:7420,10.0.0.2:7420`.
fn without_schemes(addresses: Vec<String>) -> Vec<String> {
    let plain = |address: &String| -> Vec<String> {
        let list = address.strip_prefix("ipv4:").or(address.strip_prefix("ipv6:")).unwrap_or(address);
        list.split(',').map(Into::into).collect()
    };
    addresses.iter().flat_map(plain).collect()
}

/// Read for each call, because such files are replaced while a program runs.
async fn token_in(file: PathBuf) -> io::Result<String> {
    let read = move || match text_file::read(&file) {
        Ok(text) => Ok(text.trim().into()),
        Err(error) => Err(io::Error::new(error.kind(), format!("{}: {error}", file.display()))),
    };
    spawn_blocking(read).await?
}
