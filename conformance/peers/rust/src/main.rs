//! `SET NX` and a release script on one multiplexed connection of the `redis` crate.
//! The contract is `conformance/DRIVER.md`.

use redis::aio::MultiplexedConnection;
use redis::io::tcp::TcpSettings;
use redis::{
    AsyncConnectionConfig, Client, IntoConnectionInfo, RedisResult, Script, TlsCertificates,
};
use std::error::Error;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

const RELEASE: &str =
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0";
const RETRY_PAUSE: Duration = Duration::from_millis(1);

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let port = std::env::args().nth(1).ok_or("usage: peer PORT [CA_FILE]")?;
    let root_cert = std::env::args().nth(2).map(std::fs::read).transpose()?;
    let scheme = if root_cert.is_some() { "rediss" } else { "redis" };
    let server = format!("{scheme}://127.0.0.1:{port}").into_connection_info()?;
    let server = server.set_tcp_settings(TcpSettings::default().set_nodelay(true));
    let client = match root_cert {
        Some(_) => Client::build_with_tls(server, TlsCertificates { client_tls: None, root_cert })?,
        None => Client::open(server)?,
    };
    let config = AsyncConnectionConfig::new().set_response_timeout(None);
    let redis = client.get_multiplexed_async_connection_with_config(&config).await?;
    for line in std::io::stdin().lines() {
        let line = line?;
        let [_, tag, callers, count, keys] = line.split(' ').collect::<Vec<_>>()[..] else {
            return Err(format!("not a command: {line}").into());
        };
        let (callers, count): (usize, usize) = (callers.parse()?, count.parse()?);
        let began = Instant::now();
        let mut tasks = JoinSet::new();
        for caller in 0..callers {
            let pairs = (caller..count).step_by(callers);
            tasks.spawn(run(redis.clone(), caller, pairs, keys == "shared"));
        }
        let waits = tasks.join_all().await.into_iter().collect::<RedisResult<Vec<_>>>()?;
        let nanoseconds = began.elapsed().as_nanos();
        let waits: Vec<String> = waits.iter().flatten().map(u128::to_string).collect();
        println!("{tag} nanoseconds={nanoseconds} waits={}", waits.join(","));
    }
    Ok(())
}

/// Returns the waits, if the key is shared.
async fn run(
    mut redis: MultiplexedConnection,
    caller: usize,
    pairs: impl Iterator<Item = usize>,
    is_shared: bool,
) -> RedisResult<Vec<u128>> {
    let key = format!("bench{}", if is_shared { 0 } else { caller });
    let release = Script::new(RELEASE);
    let mut waits = Vec::new();
    for owner in pairs {
        let asked = is_shared.then(Instant::now);
        let mut set = redis::cmd("SET");
        set.arg(&key).arg(owner).arg("NX").arg("PX").arg(30_000);
        while !set.query_async::<bool>(&mut redis).await? {
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        waits.extend(asked.map(|asked| asked.elapsed().as_nanos()));
        let is_released: bool = release.key(&key).arg(owner).invoke_async(&mut redis).await?;
        assert!(is_released, "the lock was lost");
    }
    Ok(waits)
}
