// The one line that subscribes a computer, for each system.

/** @typedef {'windows' | 'macos' | 'linux'} System */

export const TICKET_FILE = 'ticket.txt';

/** Where a saved ticket is. Linux translates the name of its folder for downloads, so the line is run there. */
const PLACES = { windows: `"$HOME\\Downloads\\${TICKET_FILE}"`, macos: `~/Downloads/${TICKET_FILE}`, linux: TICKET_FILE };

/**
 * Returns all systems, and that of the visitor first.
 * @param {string} userAgent
 * @returns {System[]}
 */
export function systemsFor(userAgent) {
  if (userAgent.includes('Windows')) return ['windows', 'macos', 'linux'];
  return userAgent.includes('Mac OS') ? ['macos', 'windows', 'linux'] : ['linux', 'windows', 'macos'];
}

/**
 * @param {System} system
 * @param {boolean} hasKey
 */
export const nodeLine = (system, hasKey) => `souverain subscribe ${PLACES[system]}${hasKey ? ' --identity KEY_FILE' : ''} --install`;
