/** Prints the files of the web page as one JSON object, for a program that runs from the sources. @module */
import { buildPage } from './build-page.ts';

process.stdout.write(JSON.stringify(buildPage()));
