import { type Browser, chromium } from 'playwright-core';
import { findProgram } from '../../node/process/launcher.ts';

export const CHROMIUM = findProgram('chromium');

/** Launches Debian's Chromium without background traffic, so that it loads only the pages it is given. */
export function launchChromium(): Promise<Browser> {
  return chromium.launch({
    executablePath: CHROMIUM ?? 'chromium',
    headless: true,
    args: [
      ...['--no-sandbox', '--disable-gpu', '--disable-quic', '--no-first-run'],
      ...['--disable-background-networking', '--disable-component-update', '--disable-sync'],
    ],
  });
}
