use std::fmt;
use std::future::Future;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;

use tonic::Status;
use tonic::codegen::http::HeaderValue;

use crate::BoxError;
use crate::token_command::TokenCommand;

/// How a client proves who it is, and how it knows the server; for [`Client::with_access`](crate::Client::with_access).
/// Any field but `token` turns on TLS. The PEM files are read for each new connection, so renewed files are used without
/// a restart.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// The PEM file of the authorities that may vouch for the server. Default: those of the system.
    pub ca: Option<PathBuf>,
    /// The PEM file of the client's certificate (X.509 version 3), with those between it and its authority. It names
    /// the caller.
    pub certificate: Option<PathBuf>,
    /// The PEM file of the certificate's key.
    pub key: Option<PathBuf>,
    /// The name that the server's certificate must have. Default: the host of the address that is used. For several
    /// addresses, give the name that the certificates of all replicas share.
    pub server_name: Option<String>,
    /// Names the caller. It is sent over TLS, or to a loopback address.
    pub token: Option<Token>,
}

impl Access {
    pub(crate) fn is_encrypted(&self) -> bool {
        self.ca.is_some() || self.certificate.is_some() || self.key.is_some() || self.server_name.is_some()
    }
}

type Asked = Pin<Box<dyn Future<Output = Result<String, BoxError>> + Send>>;

/// A token that names the caller: a text, or a function that is asked for each call.
#[derive(Clone)]
pub struct Token(Source);

#[derive(Clone)]
enum Source {
    Fixed(String),
    Asked(Arc<dyn Fn() -> Asked + Send + Sync>),
    Command(Arc<TokenCommand>),
}

impl Token {
    /// Asks `source` for a token for each call. When the service refuses a token, `source` is asked once more, and the
    /// call is repeated once with its request id.
    pub fn from_fn<F, R, E>(source: F) -> Self
    where
        F: Fn() -> R + Send + Sync + 'static,
        R: Future<Output = Result<String, E>> + Send + 'static,
        E: Into<BoxError>,
    {
        Token(Source::Asked(Arc::new(move || {
            let asked = source();
            Box::pin(async move { asked.await.map_err(Into::into) })
        })))
    }

    pub(crate) fn of_command(command: TokenCommand) -> Self {
        Token(Source::Command(Arc::new(command)))
    }

    /// Drops a token that the service has refused, if it was kept.
    pub(crate) fn forget(&self) {
        if let Source::Command(command) = &self.0 {
            command.forget();
        }
    }

    /// Whether another token can be had when the service refused one.
    pub(crate) fn is_renewed(&self) -> bool {
        !matches!(self.0, Source::Fixed(_))
    }

    /// The value of the header `authorization`.
    pub(crate) async fn header(&self) -> Result<HeaderValue, Status> {
        let token = match &self.0 {
            Source::Fixed(token) => Ok(token.clone()),
            Source::Asked(source) => source().await,
            Source::Command(command) => command.token().await.map_err(BoxError::from),
        };
        let found = token.and_then(|token| header(&token).map_err(Into::into));
        found.map_err(|error| Status::unauthenticated(format!("No token for the call: {error}")))
    }

    /// Says what is wrong with a text that no header can carry.
    pub(crate) fn check(&self) -> Result<(), &'static str> {
        match &self.0 {
            Source::Fixed(token) => header(token).map(drop),
            Source::Asked(_) | Source::Command(_) => Ok(()),
        }
    }
}

impl<T: Into<String>> From<T> for Token {
    fn from(token: T) -> Self {
        Token(Source::Fixed(token.into()))
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Token")
    }
}

fn header(token: &str) -> Result<HeaderValue, &'static str> {
    let unfit = "the token is empty, or has a character that is not visible ASCII";
    if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(unfit);
    }
    let mut value = HeaderValue::try_from(format!("Bearer {token}")).map_err(|_| unfit)?;
    value.set_sensitive(true);
    Ok(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_token_is_never_shown() {
        assert_eq!(format!("{:?}", Token::from("secret")), "Token");
        assert_eq!(Token::from("secret").header().await.unwrap(), "Bearer secret");
        for unfit in ["", "two words", "line\n"] {
            assert!(Token::from(unfit).check().is_err());
        }
        let failing = Token::from_fn(|| async { Err::<String, _>("the login is closed") });
        let status = failing.header().await.unwrap_err();
        assert_eq!(status.message(), "No token for the call: the login is closed");
    }
}
