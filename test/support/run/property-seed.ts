// Gives a seed to each property test that names none, so that it tries the same cases in every run.

import { configureGlobal } from 'fast-check';

configureGlobal({ seed: 1 });
