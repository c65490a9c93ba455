//! `/mcp`: read-only tools for assistants, over the Model Context Protocol.
//!
//! A tool calls the query API within the process, with the headers and the login of the assistant's request. So rights,
//! selectors, limits and the audit log apply as to any client. There are no sessions, and any frontend can answer.
//!
//! - `schema`: the tools as assistants see them. `arguments` checks a call.
//! - `tools`: the queries of each tool, which `api` sends.
//! - `render`: turns responses into a short `answer`.
//!
//! Not here: permissions, storage and services.

mod answer;
mod api;
mod arguments;
mod render;
mod schema;
mod tools;

use std::sync::Arc;

use axum::{
    Router,
    extract::{Request, State},
    response::{IntoResponse, Response},
    routing::post,
};
use rmcp::{
    ErrorData, RoleServer, ServerHandler,
    model::{
        CacheScope, CallToolRequestParams, CallToolResponse, CallToolResult, ContentBlock, Implementation,
        ListToolsResult, PaginatedRequestParams, ServerCapabilities, ServerConfig,
    },
    service::RequestContext,
    transport::streamable_http_server::{
        StreamableHttpServerConfig, StreamableHttpService, session::never::NeverSessionManager,
    },
};
use serde_json::Value;
use skald_server::{Audit, Tenants, query_text};
use tower::ServiceExt;

use api::Api;
pub use api::McpParts;

/// Limit on a request. An assistant writes every byte of it.
const REQUEST_BYTES_MAX: usize = 64 << 10;

/// Time for which a client may keep the list of tools.
const TOOLS_TTL_MS: u64 = 3_600_000;

/// Returns the route `/mcp`.
pub fn router(parts: McpParts) -> Router {
    Router::new().route("/mcp", post(serve)).with_state(Arc::new(parts))
}

/// Extracts the tenants only to refuse a client without any when it connects.
async fn serve(State(parts): State<Arc<McpParts>>, _: Tenants, audit: Audit, request: Request) -> Response {
    let handler = Handler { api: Api::new(parts, &request), audit };
    let config = StreamableHttpServerConfig::default()
        .with_legacy_session_mode(false)
        .with_json_response(true)
        .with_max_request_body_bytes(REQUEST_BYTES_MAX)
        // The server does not know its public names. Refusing all web pages also prevents DNS rebinding.
        .disable_allowed_hosts()
        .enforce_origin_validation();
    let service =
        StreamableHttpService::new(move || Ok(handler.clone()), Arc::new(NeverSessionManager::default()), config);
    service.oneshot(request).await.into_response()
}

/// Answers one request.
#[derive(Clone)]
struct Handler {
    api: Api,
    audit: Audit,
}

impl ServerHandler for Handler {
    fn get_info(&self) -> ServerConfig {
        ServerConfig::new(ServerCapabilities::builder().enable_tools().build())
            .with_server_info(Implementation::new("skald", env!("CARGO_PKG_VERSION")))
            .with_instructions(schema::INSTRUCTIONS)
    }

    async fn list_tools(
        &self,
        _: Option<PaginatedRequestParams>,
        _: RequestContext<RoleServer>,
    ) -> Result<ListToolsResult, ErrorData> {
        let tools = schema::TOOLS.iter().map(schema::Tool::describe).collect();
        Ok(ListToolsResult::with_all_items(tools).with_ttl_ms(TOOLS_TTL_MS).with_cache_scope(CacheScope::Private))
    }

    async fn call_tool(
        &self,
        request: CallToolRequestParams,
        context: RequestContext<RoleServer>,
    ) -> Result<CallToolResponse, ErrorData> {
        let Some(tool) = schema::TOOLS.iter().find(|tool| tool.name == request.name) else {
            return Err(ErrorData::invalid_params(format!("there is no tool {:?}", request.name), None));
        };
        let arguments = Value::Object(request.arguments.unwrap_or_default());
        self.audit.detail("tool", &format!("{} {}", tool.name, query_text(&arguments)));
        // The token is cancelled when the client disconnects.
        let answer = context.ct.run_until_cancelled(tools::run(&self.api, tool, &arguments)).await;
        let result = match answer.unwrap_or_else(|| Err("the call was cancelled".to_owned())) {
            Ok(answer) => CallToolResult::success(vec![ContentBlock::text(answer.into_text())]),
            Err(error) => CallToolResult::error(vec![ContentBlock::text(answer::shorten(&error))]),
        };
        Ok(result.into())
    }
}
