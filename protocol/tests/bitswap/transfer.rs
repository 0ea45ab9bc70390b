//! Transfer speed: the requests use the full bandwidth of the link.

use std::time::Duration;

use bytes::Bytes;
use cid::Cid;
use souverain_protocol::bitswap::{Rates, Schedule};

use crate::bitswap::world::{Link, MIB, Seed, World, block, ms};

fn large_blocks(count: u64) -> Vec<(Cid, Bytes)> {
    (0..count).map(|i| block(i, MIB)).collect()
}

/// Fetches blocks over several links, to nodes that have all of them, and returns the duration.
fn fetch(blocks: &[(Cid, Bytes)], links: &[Link], rates: Rates) -> (World, usize, Duration) {
    fetch_of_size(blocks, links, rates, None)
}

/// Like [`fetch`], with a block size that is known from the links to the blocks.
fn fetch_of_size(
    blocks: &[(Cid, Bytes)],
    links: &[Link],
    rates: Rates,
    size: Option<u32>,
) -> (World, usize, Duration) {
    let mut world = World::new(7);
    let leecher = world.honest(rates);
    let mut holders = Vec::new();
    for link in links {
        let holder = world.honest(Rates::default());
        for block in blocks {
            world.put(holder, block);
        }
        world.link(leecher, holder, *link);
        holders.push(holder);
    }
    world.want_of_size(leecher, &holders, blocks, size);
    let limit = Duration::from_secs(3600);
    assert!(world.run(limit, |world| world.has_all(leecher, blocks)));
    let took = world.now;
    (world, leecher, took)
}

fn wire_time(blocks: &[(Cid, Bytes)], link: &Link) -> Duration {
    let bytes: usize = blocks.iter().map(|(_, bytes)| bytes.len()).sum();
    Duration::from_secs_f64(bytes as f64 / link.bytes_per_second as f64)
}

#[test]
fn one_peer_uses_nine_tenths_of_a_link_with_100_ms_latency() {
    let blocks = large_blocks(300);
    for megabytes in part::size(vec![60], vec![5, 31, 60]) {
        let _seed = Seed(megabytes);
        let link = Link {
            delay: ms(50),
            bytes_per_second: megabytes * 1_000_000,
            ..Link::default()
        };
        let (_, _, took) = fetch(&blocks, &[link], Rates::default());
        let used = wire_time(&blocks, &link).as_secs_f64() / took.as_secs_f64();
        assert!(used >= 0.9, "{megabytes} MB/s: {used:.3} used, {took:?}");
    }
}

#[test]
#[ignore = "long: takes minutes"]
fn small_blocks_also_use_the_link_well() {
    let blocks: Vec<_> = (0..4000).map(|i| block(i, 32_000)).collect();
    let link = Link {
        delay: ms(50),
        bytes_per_second: 31_000_000,
        ..Link::default()
    };
    let (_, _, took) = fetch(&blocks, &[link], Rates::default());
    let used = wire_time(&blocks, &link).as_secs_f64() / took.as_secs_f64();
    assert!(used >= 0.85, "{used:.3} used, {took:?}");
}

#[test]
#[ignore = "long: takes minutes"]
fn three_peers_are_twice_as_fast_as_one() {
    let blocks = large_blocks(300);
    let link = Link {
        delay: ms(50),
        bytes_per_second: 31_000_000,
        ..Link::default()
    };
    let (_, _, one) = fetch(&blocks, &[link], Rates::default());
    let (world, leecher, three) = fetch(&blocks, &[link; 3], Rates::default());
    assert!(one > three.mul_f64(2.5), "{one:?} against {three:?}");
    let duplicates = duplicate_bytes(&world, leecher);
    assert!(
        duplicates <= 4 * MIB as u64,
        "{duplicates} bytes came twice"
    );
}

#[test]
#[ignore = "long: takes minutes"]
fn slow_peer_does_not_delay_a_fast_one() {
    let blocks = large_blocks(200);
    let fast = Link {
        delay: ms(20),
        bytes_per_second: 50_000_000,
        ..Link::default()
    };
    let slow = Link {
        delay: ms(200),
        bytes_per_second: 1_000_000,
        ..Link::default()
    };
    let (_, _, alone) = fetch(&blocks, &[fast], Rates::default());
    let (_, _, both) = fetch(&blocks, &[fast, slow], Rates::default());
    assert!(
        both < alone.mul_f64(1.3),
        "{both:?} against {alone:?} alone"
    );
}

#[test]
fn slow_link_causes_no_duplicates() {
    let blocks = large_blocks(20);
    for kilobytes in [100, 400, 1000] {
        let link = Link {
            delay: ms(100),
            bytes_per_second: kilobytes * 1000,
            buffer_bytes: 64 << 10,
            ..Link::default()
        };
        let (world, leecher, took) = fetch(&blocks, &[link], Rates::default());
        let used = wire_time(&blocks, &link).as_secs_f64() / took.as_secs_f64();
        assert!(used >= 0.9, "{kilobytes} kB/s: {used:.3} used, {took:?}");
        assert_eq!(duplicate_bytes(&world, leecher), 0, "{kilobytes} kB/s");
    }
}

#[test]
fn packet_loss_causes_few_duplicates() {
    let blocks = large_blocks(200);
    let link = Link {
        delay: ms(50),
        jitter: ms(20),
        bytes_per_second: 31_000_000,
        loss_percent: 1,
        ..Link::default()
    };
    let (world, leecher, took) = fetch(&blocks, &[link], Rates::default());
    let used = wire_time(&blocks, &link).as_secs_f64() / took.as_secs_f64();
    assert!(used >= 0.5, "{used:.3} used, {took:?}");
    let duplicates = duplicate_bytes(&world, leecher);
    assert!(
        duplicates <= 20 * MIB as u64,
        "{duplicates} bytes came twice"
    );
}

#[test]
fn downloads_keep_to_their_rate() {
    let blocks = large_blocks(60);
    let rates = Rates {
        download: Schedule::constant(2_000_000),
        ..Rates::default()
    };
    let (_, _, took) = fetch(&blocks, &[Link::default(); 2], rates);
    let expected = 60.0 * MIB as f64 / 2e6;
    let ratio = took.as_secs_f64() / expected;
    assert!((0.93..1.07).contains(&ratio), "{took:?}, not {expected} s");
}

#[test]
fn downloads_keep_to_their_rate_if_links_state_wrong_sizes() {
    let blocks = large_blocks(60);
    let rates = Rates {
        download: Schedule::constant(2_000_000),
        ..Rates::default()
    };
    for stated in [100_000, 2 << 20] {
        let links = [Link::default(); 2];
        let (_, _, took) = fetch_of_size(&blocks, &links, rates.clone(), Some(stated));
        let expected = 60.0 * MIB as f64 / 2e6;
        let ratio = took.as_secs_f64() / expected;
        assert!(
            (0.9..1.07).contains(&ratio),
            "{stated}: {took:?}, not {expected} s"
        );
    }
}

#[test]
fn downloads_keep_to_their_rate_after_a_tiny_first_block() {
    let rest = (1..12).map(|i| block(i, 256 << 10));
    let blocks: Vec<_> = std::iter::once(block(0, 449)).chain(rest).collect();
    let rates = Rates {
        download: Schedule::constant(MIB as u64),
        ..Rates::default()
    };
    let (_, _, took) = fetch(&blocks, &[Link::default()], rates);
    // The initial burst and the last block are not delayed.
    assert!(took >= ms(2200), "{took:?}");
}

fn duplicate_bytes(world: &World, node: usize) -> u64 {
    let peers = world.peers_of(node).into_iter();
    let counts = peers.filter_map(|peer| world.engine(node).counts(&world.nodes[peer].id));
    counts.map(|counts| counts.duplicate_bytes).sum()
}
