/** Checks the page's screens with axe-core, and saves pictures of them. @module */
import { join } from 'node:path';
import { expect } from '@jest/globals';
import axe from 'axe-core';
import type { Browser, Page } from 'playwright-core';
import { openProfile } from './chromium.ts';

/**
 * Checks a tab's current screen in each layout, with axe-core and for horizontal overflow. If LETTERLOCK_SCREENSHOTS
 * names a folder, it also saves pictures there.
 */
export type AccessibilityCheck = (page: Page, picture: string) => Promise<void>;

const layouts = [
  {
    colorScheme: 'dark',
    viewport: { width: 320, height: 640 },
    // The results of the other rules do not depend on colours or sizes.
    options: { runOnly: ['color-contrast', 'target-size', 'scrollable-region-focusable'] },
  },
  { colorScheme: 'light', viewport: { width: 720, height: 560 }, options: {} },
] as const;

/**
 * Creates the check. It copies each screen's DOM into a second tab that shows the same page, because starting axe-core
 * again after every navigation would take much of the tests' time.
 */
export async function createAccessibilityCheck(browser: Browser, pageUrl: string): Promise<AccessibilityCheck> {
  const folder = process.env['LETTERLOCK_SCREENSHOTS'];
  const copy = await openProfile(browser, { bypassCSP: true });
  await copy.goto(pageUrl);
  await copy.waitForSelector('[data-screen=incomplete]');
  await copy.evaluate(axe.source);
  return async (page, picture) => {
    const screen = await page.evaluate(() => ({ title: document.title, html: document.body.innerHTML }));
    for (const { colorScheme, viewport, options } of layouts) {
      for (const tab of folder === undefined ? [copy] : [copy, page]) {
        await tab.emulateMedia({ colorScheme });
        await tab.setViewportSize(viewport);
      }
      if (folder !== undefined)
        await page.screenshot({ path: join(folder, `${picture}-${colorScheme}.png`), fullPage: true });
      const found = await copy.evaluate(auditScreen, { ...screen, options: options as axe.RunOptions });
      expect(found).toEqual({ violations: [], overflow: 0 });
    }
  };
}

/** Runs in the browser. */
async function auditScreen(screen: { title: string; html: string; options: axe.RunOptions }): Promise<object> {
  document.title = screen.title;
  document.body.innerHTML = screen.html;
  const engine = (window as unknown as { axe: typeof axe }).axe;
  const { violations } = await engine.run({ ...screen.options, preload: false, resultTypes: ['violations'] });
  const { scrollWidth, clientWidth } = document.documentElement;
  return {
    violations: violations.map(({ id, nodes }) => `${id}: ${nodes[0]!.html}`),
    overflow: scrollWidth - clientWidth,
  };
}
