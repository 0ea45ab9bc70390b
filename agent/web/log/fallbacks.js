// Hashes and signatures for browsers without WebCrypto, or without its Ed25519 or ML-DSA.

import { ed25519 } from '@noble/curves/ed25519.js';
import { bytesToNumberLE, concatBytes, equalBytes } from '@noble/curves/utils.js';
import { sha256, sha512 } from '@noble/hashes/sha2.js';
import { ml_dsa44 as mlDsa44 } from '@noble/post-quantum/ml-dsa.js';
import { fallbacks } from '../common/verifier/bytes.js';

const { Point } = ed25519;

/** Lets the verifier use this module wherever WebCrypto fails. */
export function installFallbacks() {
  Object.assign(fallbacks, { sha256, verify, verifyMlDsa });
}

/**
 * @param {Uint8Array} key
 * @param {Uint8Array} message
 * @param {Uint8Array} signature
 */
function verifyMlDsa(key, message, signature) {
  try {
    return mlDsa44.verify(signature, message, key);
  } catch {
    // The library throws for some malformed signatures.
    return false;
  }
}

/**
 * Checks the equation of RFC 8032 without the cofactor. `ed25519.verify` uses the cofactor, and so accepts more signatures than the
 * program. The caller has checked the range of the scalar, and the order of the points.
 * @param {Uint8Array} key
 * @param {Uint8Array} message
 * @param {Uint8Array} signature
 */
function verify(key, message, signature) {
  const [commitment, scalar] = [signature.subarray(0, 32), bytesToNumberLE(signature.subarray(32))];
  const challenge = bytesToNumberLE(sha512(concatBytes(commitment, key, message))) % Point.Fn.ORDER;
  let point;
  try {
    point = Point.fromBytes(key);
  } catch {
    return false;
  }
  return equalBytes(Point.BASE.multiplyUnsafe(scalar).subtract(point.multiplyUnsafe(challenge)).toBytes(), commitment);
}
