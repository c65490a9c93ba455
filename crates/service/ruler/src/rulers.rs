//! The ring of rulers, and requests between them.

use std::{io, sync::Arc, time::Duration};

use http::{HeaderMap, HeaderValue};
use reqwest::{Client, RequestBuilder, Response};
use skald_access::TokenHash;
use skald_model::TenantId;
use skald_ring::{Instance, RingView, State};
use skald_server::{Dialer, ORG_ID, RULER_TOKEN};

/// Timeout for another ruler's response.
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(crate) struct Rulers {
    /// This ruler's id in the ring.
    pub(crate) id: String,
    pub(crate) ring: Arc<dyn Fn() -> RingView + Send + Sync>,
    pub(crate) client: Client,
    pub(crate) token: HeaderValue,
    pub(crate) dialer: Dialer,
    pub(crate) path_prefix: String,
}

impl Rulers {
    /// Requests `path` from another ruler.
    ///
    /// # Errors
    /// If the request fails, or another process answers at the ruler's address.
    pub(crate) async fn get(&self, ruler: &Instance, path: &str, tenant: Option<&TenantId>) -> io::Result<Response> {
        let mut request = self.client.get(self.url(ruler, path)).timeout(TIMEOUT);
        if let Some(tenant) = tenant {
            request = request.header(ORG_ID, tenant.as_str());
        }
        self.send(ruler, request).await
    }

    /// Like [`Rulers::get`], with a body of JSON.
    pub(crate) async fn post(
        &self,
        ruler: &Instance,
        path: &str,
        body: Vec<u8>,
        timeout: Duration,
    ) -> io::Result<Response> {
        let request = self.client.post(self.url(ruler, path)).header(http::header::CONTENT_TYPE, "application/json");
        self.send(ruler, request.body(body).timeout(timeout)).await
    }

    /// The other rulers that are running.
    pub(crate) fn others(&self) -> Vec<Arc<Instance>> {
        let view = (self.ring)();
        let others = view.members().iter().filter(|member| member.takes_writes() && member.instance.id != self.id);
        others.map(|member| Arc::clone(&member.instance)).collect()
    }

    fn url(&self, ruler: &Instance, path: &str) -> String {
        format!("{}://{}{}{path}", self.dialer.scheme(), ruler.http_addr, self.path_prefix)
    }

    async fn send(&self, ruler: &Instance, request: RequestBuilder) -> io::Result<Response> {
        let response = request.headers(self.dialer.member_headers(ruler)).header(RULER_TOKEN, &self.token).send().await;
        let response = response.and_then(Response::error_for_status).map_err(io::Error::other)?;
        if !Dialer::is_answer_of(ruler, response.headers()) {
            return Err(io::Error::other("another process answers at its address"));
        }
        Ok(response)
    }

    /// Returns true if a request with these headers comes from a ruler in the ring.
    pub(crate) fn is_sender(&self, headers: &HeaderMap) -> bool {
        let Some(token) = headers.get(RULER_TOKEN) else { return false };
        let login = Some(TokenHash::of(token.as_bytes()).0);
        let view = (self.ring)();
        view.members().iter().any(|member| member.instance.state != State::Left && member.instance.login == login)
    }
}
