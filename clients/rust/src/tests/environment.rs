use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::{env, fs};

use prost::Message;
use tonic::Code;
use uuid::Uuid;

use crate::environment::Environment;
use crate::profiles::Profile;
use crate::script::Script;
use crate::{Client, Result, v1};

const CONFIG: &str = "profile: prod
profiles:
  prod:
    addresses: [a.example:7420, b.example:7420] # the first that answers
    ca: ../ca.pem
    tokenCommand: [login, --print]
  ci: { addresses: [\"dns:///ci.example:7420\"], certificate: ci.pem, key: /ci.key }
  bare: { tokenFile: token }
";

struct Home(PathBuf);

impl Home {
    fn with(config: impl AsRef<[u8]>) -> Self {
        let home = Home(env::temp_dir().join(format!("safefile-{}", Uuid::new_v4())));
        fs::create_dir_all(home.0.join(".config/safefile")).unwrap();
        fs::write(home.0.join(".config/safefile/config.yaml"), config).unwrap();
        home
    }

    fn profile(&self, name: Option<&str>, variables: &[(&str, &str)]) -> Result<Profile> {
        let variables = variables.iter().map(|&(name, value)| (name.into(), value.into()));
        Environment(variables.chain([("HOME".into(), self.0.clone().into())]).collect()).profile(name)
    }
}

impl Drop for Home {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.0).ok();
    }
}

fn texts(all: &[&str]) -> Option<Vec<String>> {
    Some(all.iter().map(|&text| text.into()).collect())
}

#[test]
fn credentials_never_go_to_an_address_from_a_stronger_place() {
    let home = Home::with(CONFIG);
    let usual = home.profile(None, &[]).unwrap();
    assert_eq!(usual.addresses, texts(&["a.example:7420", "b.example:7420"]));
    assert_eq!((usual.ca, usual.token_command), (Some(home.0.join(".config/ca.pem")), texts(&["login", "--print"])));

    let address = ("SAFEFILE_ADDRESS", "x:1,y:2");
    let bare = Profile { addresses: texts(&["x:1", "y:2"]), ..Default::default() };
    assert_eq!(home.profile(None, &[address]).unwrap(), bare);
    let beside = home.profile(None, &[address, ("SAFEFILE_PROFILE", "ci")]).unwrap();
    assert_eq!((beside.addresses, beside.key), (bare.addresses, Some("/ci.key".into())));
    let named = home.profile(Some("ci"), &[address, ("SAFEFILE_TOKEN_FILE", "t")]).unwrap();
    assert_eq!((named.addresses, named.token_file), (texts(&["dns:///ci.example:7420"]), None));
    let filled = home.profile(Some("bare"), &[]).unwrap();
    assert_eq!((filled.token_file, filled.token_command), (Some(home.0.join(".config/safefile/token")), None));
    assert_eq!(filled.addresses, usual.addresses);
    let elsewhere = [("XDG_CONFIG_HOME", home.0.to_str().unwrap())];
    assert_eq!(home.profile(None, &elsewhere).unwrap(), Profile::default());
}

#[test]
fn a_file_is_read_as_editors_save_it_or_refused_with_the_cause() {
    let windows = format!("\u{feff}{}", CONFIG.replace('\n', "\r\n"));
    assert_eq!(Home::with(windows).profile(Some("ci"), &[]).unwrap().key, Some("/ci.key".into()));
    for (config, cause) in [
        (&b"# \xe9"[..], "save it as UTF-8"),
        (b"\xff\xfea\0", "not text in UTF-8"),
        (b"a\0:\0", "not text in UTF-8"),
        (b"", "must hold `profiles`"),
        (b"a: [", "is no YAML"),
        (b"profile: a", "has no profile \"a\", only: none"),
        (b"{profile: a, profiles: {a: {address: x}}}", "known are addresses"),
        (b"{profile: a, profiles: {a: {addresses: []}}}", "a list of texts as addresses"),
    ] {
        let error = Home::with(config).profile(None, &[]).unwrap_err();
        assert!(error.to_string().contains(cause), "{error}");
    }
    let error = Home::with(CONFIG).profile(None, &[("SAFEFILE_ADDRESS", "")]).unwrap_err();
    assert!(error.to_string().starts_with("SAFEFILE_ADDRESS is empty"), "{error}");
}

#[tokio::test]
async fn a_token_command_runs_again_only_after_a_refusal() {
    let (home, is_first) = (Home::with(""), AtomicBool::new(true));
    let found = v1::StatFileResponse { file: Some(Default::default()), ..Default::default() }.encode_to_vec();
    let answers =
        move |_: &str| if is_first.swap(false, Relaxed) { Err(Code::Unauthenticated) } else { Ok(found.clone()) };
    let script = Script::new(answers).await;
    let addresses = Some(script.client.caller.options.addresses.clone());
    let runs = home.0.join("runs");
    let token_command = texts(&["sh", "-c", "echo run >> \"$0\"; echo token", runs.to_str().unwrap()]);
    let profile = Profile { addresses, token_command, ..Default::default() };
    let client = Client::from_profile(profile.clone(), Default::default()).await.unwrap();
    for _ in 0..3 {
        client.stat("a", &Default::default()).await.unwrap();
    }
    assert_eq!(fs::read_to_string(runs).unwrap(), "run\nrun\n");

    let failing = Profile { token_command: texts(&["false"]), ..profile };
    let error = Client::from_profile(failing, Default::default()).await.err().unwrap();
    assert!(error.to_string().starts_with("the tokenCommand false gave no token"), "{error}");
}
