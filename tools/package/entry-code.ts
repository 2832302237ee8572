/**
 * Gives the single executable a few instructions that run before Node. They do what `record-caller.sh` does for the
 * shell launchers, and docs/adr/0017-transparent-run.md explains why nothing simpler works.
 *
 * The code records the signals, descriptors and limit that Node is about to change. `entryRecord` in
 * packages/cli/src/run/caller-state.ts describes the record. The code also hides the arguments after `--`, because
 * Node would act on some of them, such as `--node-options`.
 * @module
 */
import { readFileSync, writeFileSync } from 'node:fs';

/** Each line has the bytes of one instruction, and after the semicolon its source for the GNU assembler. */
const x64 = `
  f30f1efa       ;    endbr64
  ; Keep the value that the dynamic loader passes on. Map the page of the record.
  4989d7         ;    mov r15, rdx
  bf00002000     ;    mov edi, 0x200000
  be00100000     ;    mov esi, 4096
  ba03000000     ;    mov edx, 3
  41ba32000000   ;    mov r10d, 0x32
  4983c8ff       ;    or r8, -1
  4531c9         ;    xor r9d, r9d
  b809000000     ;    mov eax, 9
  0f05           ;    syscall
  ; Store the stack pointer and argc.
  4889c3         ;    mov rbx, rax
  488923         ;    mov [rbx], rsp
  4c8b3424       ;    mov r14, [rsp]
  4c897308       ;    mov [rbx+8], r14
  ; rt_sigprocmask: the blocked signals.
  31ff           ;    xor edi, edi
  31f6           ;    xor esi, esi
  488d5310       ;    lea rdx, [rbx+16]
  41ba08000000   ;    mov r10d, 8
  b80e000000     ;    mov eax, 14
  0f05           ;    syscall
  ; rt_sigaction: the action of the signals 1 to 64.
  488d5320       ;    lea rdx, [rbx+32]
  ffc7           ; 1: inc edi
  4883c220       ;    add rdx, 32
  b80d000000     ;    mov eax, 13
  0f05           ;    syscall
  83ff40         ;    cmp edi, 64
  75ee           ;    jne 1b
  ; getrlimit: the limit on open files.
  bf07000000     ;    mov edi, 7
  488d7320       ;    lea rsi, [rbx+32]
  b861000000     ;    mov eax, 97
  0f05           ;    syscall
  ; fcntl(F_GETFD): the descriptors 1023 to 0.
  bfff030000     ;    mov edi, 1023
  be01000000     ;    mov esi, 1
  b848000000     ; 2: mov eax, 72
  0f05           ;    syscall
  88843b000c0000 ;    mov [rbx+rdi+3072], al
  ffcf           ;    dec edi
  79ee           ;    jns 2b
  ; Reduce argc so that the first "--" is the last argument.
  31c9           ;    xor ecx, ecx
  4c39f1         ; 3: cmp rcx, r14
  7414           ;    je 4f
  ffc1           ;    inc ecx
  488b04cc       ;    mov rax, [rsp+rcx*8]
  8b00           ;    mov eax, [rax]
  25ffffff00     ;    and eax, 0xffffff
  3d2d2d0000     ;    cmp eax, 0x2d2d
  75e7           ;    jne 3b
  48890c24       ; 4: mov [rsp], rcx
  ; Jump to Node's entry point. Its distance follows the code.
  4c89fa         ;    mov rdx, r15
  488d0505000000 ;    lea rax, [rip+5f]
  480300         ;    add rax, [rax]
  ffe0           ;    jmp rax
`;

const arm64 = `
  5f2403d5 ;    bti c
  ; Keep the value that the dynamic loader passes on. Map the page of the record.
  f30300aa ;    mov x19, x0
  0004a0d2 ;    mov x0, #0x200000
  010082d2 ;    mov x1, #4096
  620080d2 ;    mov x2, #3
  430680d2 ;    mov x3, #0x32
  04008092 ;    mov x4, #-1
  050080d2 ;    mov x5, #0
  c81b80d2 ;    mov x8, #222
  010000d4 ;    svc #0
  ; Store the stack pointer and argc.
  f40300aa ;    mov x20, x0
  f5030091 ;    mov x21, sp
  f60340f9 ;    ldr x22, [sp]
  955a00a9 ;    stp x21, x22, [x20]
  ; rt_sigprocmask: the blocked signals.
  000080d2 ;    mov x0, #0
  010080d2 ;    mov x1, #0
  82420091 ;    add x2, x20, #16
  030180d2 ;    mov x3, #8
  e81080d2 ;    mov x8, #135
  010000d4 ;    svc #0
  ; rt_sigaction: the action of the signals 1 to 64.
  82820091 ;    add x2, x20, #32
  090080d2 ;    mov x9, #0
  c81080d2 ;    mov x8, #134
  29050091 ; 1: add x9, x9, #1
  42800091 ;    add x2, x2, #32
  e00309aa ;    mov x0, x9
  010000d4 ;    svc #0
  3f0101f1 ;    cmp x9, #64
  61ffff54 ;    b.ne 1b
  ; getrlimit: the limit on open files.
  e00080d2 ;    mov x0, #7
  81820091 ;    add x1, x20, #32
  681480d2 ;    mov x8, #163
  010000d4 ;    svc #0
  ; fcntl(F_GETFD): the descriptors 1023 to 0.
  8a023091 ;    add x10, x20, #3072
  e97f80d2 ;    mov x9, #1023
  210080d2 ;    mov x1, #1
  280380d2 ;    mov x8, #25
  e00309aa ; 2: mov x0, x9
  010000d4 ;    svc #0
  40692938 ;    strb w0, [x10, x9]
  290500f1 ;    subs x9, x9, #1
  85ffff54 ;    b.pl 2b
  ; Reduce argc so that the first "--" is the last argument.
  090080d2 ;    mov x9, #0
  aba58552 ;    mov w11, #0x2d2d
  3f0116eb ; 3: cmp x9, x22
  e0000054 ;    b.eq 4f
  29050091 ;    add x9, x9, #1
  aa7a69f8 ;    ldr x10, [x21, x9, lsl #3]
  4a0140b9 ;    ldr w10, [x10]
  4a5d0012 ;    and w10, w10, #0xffffff
  5f010b6b ;    cmp w10, w11
  21ffff54 ;    b.ne 3b
  e90300f9 ; 4: str x9, [sp]
  ; Jump to Node's entry point. Its distance follows the code.
  e00313aa ;    mov x0, x19
  90000010 ;    adr x16, 5f
  110240f9 ;    ldr x17, [x16]
  1002118b ;    add x16, x16, x17
  00021fd6 ;    br x16
`;

/** The listings by ELF machine number. */
const listings: Readonly<Record<number, string>> = { 62: x64, 183: arm64 };

/** Offsets in the ELF-64 file header and in one program header. */
const file = { machine: 18, entry: 24, headers: 32, headerCount: 56 } as const;
const header = { type: 0, flags: 4, offset: 8, address: 16, physical: 24, fileSize: 32, size: 40, align: 48 } as const;
const headerBytes = 56;
const [loadSegment, headersSegment, readAndExecute] = [1, 6, 5];
/** The largest page size of both processors. */
const pageBytes = 0x1_0000;
const recordAddress = 0x20_0000;

/**
 * Appends the code to an executable as a new segment, and makes it the entry point.
 * @throws Error if the executable does not have the layout that Node's `--build-sea` produces.
 */
export function addEntryCode(path: string): void {
  const elf = readFileSync(path);
  const refuse = (cause: string): Error => new Error(`Cannot add the entry code to ${path}: ${cause}`);
  const listing = listings[elf.readUInt16LE(file.machine)];
  if (listing === undefined) throw refuse('there is no code for its processor');
  const table = readNumber(elf, file.headers);
  const headers: Buffer[] = Array.from({ length: elf.readUInt16LE(file.headerCount) }, (_, index) =>
    Buffer.from(elf.subarray(table + index * headerBytes, table + (index + 1) * headerBytes)),
  );
  const loads = headers.filter((each) => each.readUInt32LE(header.type) === loadSegment);
  const tableEnd = table + (headers.length + 1) * headerBytes;
  // `--build-sea` moves the table into a segment of its own, with room to spare.
  const hasRoom = loads.some(
    (each) => readNumber(each, header.offset) === table && table + readNumber(each, header.fileSize) >= tableEnd,
  );
  if (!hasRoom) throw refuse('it has no room for another program header');
  // A position-independent executable starts at 0 and is loaded far above the record.
  const lowest = readNumber(loads[0]!, header.address);
  if (lowest !== 0 && lowest < recordAddress + pageBytes) throw refuse('it uses the address of the record');

  const last = loads.at(-1)!;
  const address = alignToPage(readNumber(last, header.address) + readNumber(last, header.size));
  const offset = alignToPage(elf.length);
  const instructions = Buffer.from(listing.replaceAll(/;.*|\s/g, ''), 'hex');
  const code = Buffer.concat([instructions, Buffer.alloc(8)]);
  code.writeBigInt64LE(BigInt(readNumber(elf, file.entry) - (address + instructions.length)), instructions.length);

  // Loadable segments must be listed in the order of their addresses.
  headers.splice(headers.indexOf(last) + 1, 0, describeSegment(offset, address, code.length));
  for (const each of headers) {
    if (each.readUInt32LE(header.type) !== headersSegment) continue;
    for (const field of [header.fileSize, header.size]) writeNumber(each, field, tableEnd - table);
  }
  Buffer.concat(headers).copy(elf, table);
  elf.writeUInt16LE(headers.length, file.headerCount);
  writeNumber(elf, file.entry, address);
  writeFileSync(path, Buffer.concat([elf, Buffer.alloc(offset - elf.length), code]));
}

function describeSegment(offset: number, address: number, length: number): Buffer {
  const segment = Buffer.alloc(headerBytes);
  segment.writeUInt32LE(loadSegment, header.type);
  segment.writeUInt32LE(readAndExecute, header.flags);
  writeNumber(segment, header.offset, offset);
  for (const field of [header.address, header.physical]) writeNumber(segment, field, address);
  for (const field of [header.fileSize, header.size]) writeNumber(segment, field, length);
  writeNumber(segment, header.align, pageBytes);
  return segment;
}

function alignToPage(value: number): number {
  return Math.ceil(value / pageBytes) * pageBytes;
}

function readNumber(bytes: Buffer, offset: number): number {
  return Number(bytes.readBigUInt64LE(offset));
}

function writeNumber(bytes: Buffer, offset: number, value: number): void {
  bytes.writeBigUInt64LE(BigInt(value), offset);
}
