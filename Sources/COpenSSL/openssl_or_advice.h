// OpenSSL, which the system provides, and functions for what it defines as macros.
#pragma once

#if __has_include(<openssl/ssl.h>)
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

// Only TLS 1.3.
static inline int raft_tls_set_version(SSL_CTX *context) {
  return SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
}

static inline int raft_tls_name_server(SSL *session, const char *host) {
  return (int)SSL_set_tlsext_host_name(session, host);
}

// The number of alternative names; `names` comes from X509_get_ext_d2i.
static inline int raft_tls_count_names(void *names) {
  return sk_GENERAL_NAME_num((GENERAL_NAMES *)names);
}

// The alternative name at this index if it is of this kind, such as GEN_DNS; otherwise NULL.
static inline const unsigned char *raft_tls_name(void *names, int place, int kind, int *length) {
  const GENERAL_NAME *name = sk_GENERAL_NAME_value((GENERAL_NAMES *)names, place);
  if (name->type != kind) {
    return NULL;
  }
  *length = ASN1_STRING_length(name->d.ia5);
  return ASN1_STRING_get0_data(name->d.ia5);
}

static inline void raft_tls_free_names(void *names) {
  GENERAL_NAMES_free((GENERAL_NAMES *)names);
}

static inline int raft_tls_add_issuer(SSL_CTX *context, X509 *issuer) {
  return (int)SSL_CTX_add1_chain_cert(context, issuer);
}

// The certificates that follow the own one in its file.
static inline STACK_OF(X509) *raft_tls_own_chain(SSL_CTX *context) {
  STACK_OF(X509) *chain = NULL;
  SSL_CTX_get0_chain_certs(context, &chain);
  return chain;
}

// Whether a certificate may be the issuer of another one. Without a key identifier, only the
// signature tells authorities of the same name apart. The key usage is checked with the chain.
static inline int raft_tls_is_issuer(X509_STORE_CTX *store, X509 *subject, X509 *issuer) {
  (void)store;
  int verdict = X509_check_issued(issuer, subject);
  if (verdict != X509_V_OK && verdict != X509_V_ERR_KEYUSAGE_NO_CERTSIGN) {
    return 0;
  }
  if (X509_get0_authority_key_id(subject) != NULL) {
    return 1;
  }
  ERR_set_mark();
  int isSigned = X509_verify(subject, X509_get0_pubkey(issuer)) == 1;
  ERR_pop_to_mark();
  return isSigned;
}

// Trusts each certificate in the context's store, and not only those that sign themselves.
static inline void raft_tls_trust_all_listed(SSL_CTX *context) {
  X509_STORE *store = SSL_CTX_get_cert_store(context);
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  X509_STORE_set_check_issued(store, raft_tls_is_issuer);
}

// A new key on the curve P-256.
static inline EVP_PKEY *raft_tls_make_key(void) { return EVP_EC_gen("P-256"); }
#else
#error "The trait TLS needs OpenSSL 3, which is not installed: on Debian and Ubuntu 'apt-get install libssl-dev', with Homebrew 'brew install openssl@3'; or build without --traits TLS."
#endif
