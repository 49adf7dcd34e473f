#ifndef CRAFT_VERSION_H
#define CRAFT_VERSION_H

/// The tag or commit of this build, from `SWIFT_RAFT_VERSION`; empty if it is not known.
const char *_Nonnull raft_build_version(void);

#endif
