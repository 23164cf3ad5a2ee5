//! Connection pools and discovery.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use deadpool_postgres::{
    ConfigConnectImpl, Manager, ManagerConfig, Object, Pool, PoolError, Runtime, TimeoutType, Timeouts,
};
use tokio_postgres::config::Host;
use tokio_postgres::tls::{MakeTlsConnect, TlsConnect};
use tokio_postgres::{Config, NoTls, Socket};

use crate::balancer::Balancer;
use crate::health::{self, Connections, Watched};
use crate::tokens::WithTokens;
use crate::{Error, NodeStatus};

/// The connect timeout of an advertised address that has never responded, while a seed can take the call.
const FIRST_CONTACT: Duration = Duration::from_secs(1);

/// Loopback addresses count only if the client reached this node by one. Through a tunnel they name other servers.
const MEMBERS: &str = r"select sql_address, coalesce(liveness = 'alive' and state in ('write', 'read'), false)
from pg_catalog.lattice_nodes
where liveness <> 'left' and sql_address is not null and (sql_address !~ '^(127\.|localhost:|\[::1?\]|0\.0\.0\.0:)'
or replace($1, 'localhost:', '127.0.0.1:') in (select sql_address from pg_catalog.lattice_nodes))";

/// The options of a [`Client`].
#[derive(Clone, Debug)]
pub struct Options {
    /// Connections to each node. Default 10.
    pub max_connections: usize,
    /// Repeats of a call. Default 10.
    pub retries: u32,
    /// Time between reads of the node list. Default 5 s. `None` uses only the seeds.
    pub refresh_interval: Option<Duration>,
    /// How long a breaker first stays open. Default 1 s.
    pub breaker_cooldown: Duration,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            max_connections: 10,
            retries: 10,
            refresh_interval: Some(Duration::from_secs(5)),
            breaker_cooldown: Duration::from_secs(1),
        }
    }
}

type OpenPool = Box<dyn Fn(&str, Connections) -> Pool + Send + Sync>;

/// A client of one cluster. Share it between tasks with an `Arc`. Dropping it closes its connections.
pub struct Client {
    pub(crate) options: Options,
    open_pool: OpenPool,
    balancer: Arc<Mutex<Balancer>>,
    next_refresh: Mutex<Instant>,
}

/// Counts a request against a node until it is dropped, which also happens when the call is cancelled.
pub(crate) struct Reservation<'a> {
    client: &'a Client,
    address: String,
    pub failed: Option<bool>,
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        lock(&self.client.balancer).release(&self.address, self.failed);
    }
}

impl Client {
    /// Reaches one of the hosts of a connection string, without TLS, and discovers the other nodes.
    pub async fn connect(url: &str, options: Options) -> Result<Self, Error> {
        Self::connect_with_tls(url, options, NoTls).await
    }

    /// As [`Client::connect`], with a TLS connector of tokio-postgres.
    pub async fn connect_with_tls<T>(url: &str, options: Options, tls: T) -> Result<Self, Error>
    where
        T: MakeTlsConnect<Socket> + Clone + Send + Sync + 'static,
        T::Stream: Send + Sync,
        T::TlsConnect: Send + Sync,
        <T::TlsConnect as TlsConnect<Socket>>::Future: Send,
    {
        let config: Config = url.parse()?;
        let size = options.max_connections;
        if size == 0 {
            return Err(Error::InvalidArgument("max_connections must be at least 1"));
        }
        let balancer = Arc::new(Mutex::new(Balancer::new(seeds(&config)?, options.breaker_cooldown)));
        let timeout = config.get_connect_timeout().copied().unwrap_or(Duration::from_secs(5));
        let open_pool = Box::new(move |address: &str, connections| {
            let connect = Watched(WithTokens(ConfigConnectImpl { tls: tls.clone() }), connections);
            let manager = Manager::from_connect(node_config(&config, address), connect, ManagerConfig::default());
            let builder = Pool::builder(manager);
            let builder = builder.max_size(size).runtime(Runtime::Tokio1).create_timeout(Some(timeout));
            builder.build().expect("the runtime is set")
        });
        let client = Self { options, open_pool, balancer, next_refresh: Mutex::new(Instant::now()) };
        client.acquire().await?.0.failed = Some(false);
        Ok(client)
    }

    /// Returns the known nodes and the state of their circuit breakers.
    pub fn nodes(&self) -> Vec<NodeStatus> {
        lock(&self.balancer).status()
    }

    /// Tries each usable node once.
    pub(crate) async fn acquire(&self) -> Result<(Reservation<'_>, Object), Error> {
        let (mut tried, mut cause) = (Vec::new(), None);
        for address in lock(&self.balancer).unwatched() {
            tokio::spawn(health::watch(Arc::downgrade(&self.balancer), address));
        }
        loop {
            let Some((address, pool)) = lock(&self.balancer).pick(&tried, &self.open_pool) else {
                return Err(Error::Unavailable(cause));
            };
            // A caller's timeout drops this future. That counts against a node that has no connection, so that the
            // breaker of a silent address opens and the seeds get their turn.
            let failed = (pool.status().size == 0).then_some(true);
            let mut reservation = Reservation { client: self, address, failed };
            let mut timeouts = pool.timeouts();
            if lock(&self.balancer).has_fallback(&reservation.address, &tried) {
                timeouts.create = timeouts.create.min(Some(FIRST_CONTACT));
            }
            match self.take(&reservation.address, &pool, &timeouts).await {
                Ok(connection) => {
                    reservation.failed = None;
                    self.discover(&reservation.address, &connection).await;
                    return Ok((reservation, connection));
                }
                Err(error) => cause = Some(error),
            }
            reservation.failed = Some(true);
            tried.push(reservation.address.clone());
        }
    }

    /// Waits for a connection, unless the client leaves the node first.
    async fn take(&self, address: &str, pool: &Pool, timeouts: &Timeouts) -> Result<Object, PoolError> {
        let mut taking = pin!(pool.timeout_get(timeouts));
        loop {
            match tokio::time::timeout(health::INTERVAL, &mut taking).await {
                Ok(result) => return result,
                Err(_) if lock(&self.balancer).has_left(address) => {
                    return Err(PoolError::Timeout(TimeoutType::Create));
                }
                Err(_) => {}
            }
        }
    }

    /// Refreshes the node list if that is due. After an error, the known nodes stay.
    async fn discover(&self, address: &str, connection: &Object) {
        {
            let (now, mut due) = (Instant::now(), lock(&self.next_refresh));
            match self.options.refresh_interval {
                Some(interval) if now >= *due => *due = now + interval,
                _ => return,
            }
        }
        let rows = connection.query(MEMBERS, &[&address]).await.unwrap_or_default();
        let members: HashMap<String, bool> = rows.iter().map(|row| (row.get(0), row.get(1))).collect();
        if !members.is_empty() {
            lock(&self.balancer).update(members);
        }
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn seeds(config: &Config) -> Result<Vec<String>, Error> {
    if config.get_hosts().is_empty() || !config.get_hostaddrs().is_empty() {
        return Err(Error::InvalidArgument("name the seeds with host, not hostaddr"));
    }
    let ports = config.get_ports();
    let address = |(i, host): (usize, &Host)| {
        let port = ports.get(i).or(ports.first()).unwrap_or(&7432);
        match host {
            Host::Tcp(name) if name.contains(':') => format!("[{name}]:{port}"),
            Host::Tcp(name) => format!("{name}:{port}"),
            #[cfg(unix)]
            Host::Unix(path) => format!("{}:{port}", path.display()),
        }
    };
    Ok(config.get_hosts().iter().enumerate().map(address).collect())
}

/// `Config` cannot drop its hosts, so the other settings are copied.
fn node_config(base: &Config, address: &str) -> Config {
    let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
    let mut config = Config::new();
    config
        .host(host.trim_matches(['[', ']']))
        .port(port.parse().unwrap_or(7432))
        .user(base.get_user().unwrap_or("lattice"))
        .ssl_mode(base.get_ssl_mode())
        .ssl_negotiation(base.get_ssl_negotiation())
        .channel_binding(base.get_channel_binding())
        .target_session_attrs(base.get_target_session_attrs())
        .keepalives(base.get_keepalives())
        .keepalives_idle(base.get_keepalives_idle());
    base.get_password().map(|value| config.password(value));
    base.get_dbname().map(|value| config.dbname(value));
    base.get_options().map(|value| config.options(value));
    base.get_application_name().map(|value| config.application_name(value));
    base.get_tcp_user_timeout().map(|value| config.tcp_user_timeout(*value));
    base.get_keepalives_interval().map(|value| config.keepalives_interval(value));
    base.get_keepalives_retries().map(|value| config.keepalives_retries(value));
    config
}
