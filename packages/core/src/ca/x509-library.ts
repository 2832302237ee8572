/**
 * Re-exports @peculiar/x509, which needs reflect-metadata to be loaded first. Import the library only from here.
 *
 * Use it only to write certificates and read their extensions, never to verify a chain: its chain builder accepts a
 * leaf that another leaf signed.
 * @module
 */
import 'reflect-metadata';

export {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  Extension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';
