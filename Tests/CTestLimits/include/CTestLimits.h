#pragma once

// Nothing to call: linking this target into the tests raises their limit of descriptors on macOS,
// where a process starts with 256, which the tests that run at the same time exceed.
