#include <openssl/bio.h>
#include <openssl/bn.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

// Function-like macros and variadic functions, which Swift cannot import.

static const uint64_t WEED_SSL_OP_NO_RENEGOTIATION = SSL_OP_NO_RENEGOTIATION;
static const uint64_t WEED_SSL_OP_NO_TICKET = SSL_OP_NO_TICKET;
static const uint64_t WEED_SSL_OP_IGNORE_UNEXPECTED_EOF = SSL_OP_IGNORE_UNEXPECTED_EOF;

static inline EVP_PKEY *weed_generate_p256_key(void) { return EVP_EC_gen("P-256"); }
